table: fifth_reader
made_by: judge_fifth_reader
meaning: "one row per experiment, part, structure and endpoint: tests whether the model agrees with the readers as well as they agree with each other. It shows agreement with readers who saw each other's marks, not that the model is better than they are"
columns:
  - experiment
  - {name: part, dtype: string, unit: null, nullable: false, meaning: "cross_validation: each nodule is scored by the runs that held out its fold; test: the locked test set, scored by the ensemble; all: every patient, for another study's model"}
  - data_kind
  - structure
  - {name: num_samples, meaning: samples that were tested}
  - columns_of: compared_fifth_reader
    only: [verdict, question, endpoint, model, reader, difference, low, high, margin, p_non_inferior, answer,
      num_lesions, num_patients, num_readers, num_annotated_cases, num_missing_cases, num_scored_cases,
      num_failed_cases, num_scored_patients, num_failed_patients, failure_bound, readers_failure_share,
      no_verdict_reason, no_pass_reason, notes]
  - {name: num_runs, dtype: integer, unit: null, nullable: false, meaning: "number of runs (folds x seeds); for an ensemble, its members"}
  - {name: num_seeds, dtype: integer, unit: null, nullable: true, meaning: "number of different seeds; missing for an external model"}
  - {name: num_truncated, dtype: integer, unit: null, nullable: false, meaning: nodules left out because they extend beyond the cube}
  - {name: num_too_few_readers, dtype: integer, unit: null, nullable: false, meaning: "nodules left out because fewer than four readers marked them"}
  - {name: seed_smallest, dtype: number, unit: null, nullable: true, meaning: smallest difference for a single seed; missing for an ensemble}
  - {name: seed_largest, dtype: number, unit: null, nullable: true, meaning: largest difference for a single seed}
  - {name: access, dtype: integer, unit: null, nullable: true, meaning: "number of this access to the test set, over all experiments; missing for cross-validation"}
  - {name: plan_sha256, dtype: string, unit: null, nullable: false, meaning: digest of the analysis plan}
  - {name: num_resamples, dtype: integer, unit: null, nullable: false, meaning: bootstrap resamples of patients}
