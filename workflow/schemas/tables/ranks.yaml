table: ranks
made_by: compare_experiments
meaning: one row per experiment and measure; its rank among the experiments, and the rank's stability
columns:
  - experiment
  - {name: measure, dtype: string, unit: null, nullable: false, meaning: as in summary.csv}
  - {name: reference, dtype: string, unit: null, nullable: false, meaning: as in summary.csv}
  - {name: value, dtype: number, unit: "the measure's", nullable: true, meaning: mean over the nodules that have a value in all experiments}
  - {name: num_experiments, dtype: integer, unit: null, nullable: false, meaning: number of ranked experiments}
  - num_samples
  - num_patients
  - {name: rank, dtype: number, unit: null, nullable: true, meaning: 1 is best; ties get the mean of their ranks}
  - {name: mean_rank, dtype: number, unit: null, nullable: true, meaning: mean rank over bootstrap resamples of patients}
  - {name: rank_low, dtype: number, unit: null, nullable: true, meaning: 2.5th percentile of the rank over the resamples}
  - {name: rank_high, dtype: number, unit: null, nullable: true, meaning: 97.5th percentile}
  - {name: share_first, dtype: number, unit: null, nullable: true, meaning: "fraction of the resamples in which it ranks first, with ties split"}
  - {name: kendall_tau, dtype: number, unit: null, nullable: true, meaning: mean rank correlation (Kendall's tau-b) between the order in the resamples and in the full data; the same in every row of a measure}
  - {name: is_claim, dtype: boolean, unit: null, nullable: false, meaning: "false for simulated images and cut-out volumes: their order says nothing about patients' scans"}
  - data_kind
