table: bland_altman
made_by: compare_experiments
meaning: one row per experiment, subject and scale; agreement of volumes (Bland and Altman 1986), without truncated nodules
columns:
  - experiment
  - {name: subject, dtype: string, unit: null, nullable: false, meaning: "model, against the consensus and against the others; reader: each left-out reader against the others"}
  - {name: reference, dtype: string, unit: null, nullable: false, meaning: "consensus, or others (majority of all readers but one)"}
  - {name: scale, dtype: string, unit: null, nullable: false, meaning: "mm3: volume of the subject minus the reference's; percent: relative to the mean of both"}
  - num_samples
  - num_patients
  - {name: bias, dtype: number, unit: "the scale's", nullable: true, meaning: "mean difference, first over left-out readers and seeds, then over nodules"}
  - {name: bias_low, dtype: number, unit: "the scale's", nullable: true, meaning: lower end of the 95 % bootstrap interval over patients}
  - {name: bias_high, dtype: number, unit: "the scale's", nullable: true, meaning: upper end of the interval}
  - {name: standard_deviation, dtype: number, unit: "the scale's", nullable: true, meaning: standard deviation of the differences (n - 1)}
  - {name: limit_low, dtype: number, unit: "the scale's", nullable: true, meaning: "lower limit of agreement: bias - 1.96 standard deviations"}
  - {name: limit_high, dtype: number, unit: "the scale's", nullable: true, meaning: upper limit of agreement}
  - {name: slope, dtype: number, unit: null, nullable: true, meaning: "slope of the difference against the mean of both: shows whether the bias grows with size"}
  - data_kind
