table: compared_model_differences
made_by: compare
meaning: "one row per structure, pair of models and measure, on the cases that both have a mask of and neither learned from"
columns:
  - {name: structure, nullable: true, meaning: "name of the structure; missing for the mean of all"}
  - {name: name, dtype: string, meaning: "name of the model that was given later"}
  - {name: baseline, dtype: string, meaning: "name of the earlier one"}
  - {name: measure, dtype: string, meaning: "dice: with the readers' majority; f1: of the instances or boxes with single readers; count_error: difference from the readers' mean count, over the mean of both"}
  - {name: mean, dtype: number, meaning: "the model's mean over the cases"}
  - {name: baseline_mean, dtype: number, meaning: "the earlier one's"}
  - {name: difference, dtype: number, meaning: "their paired difference"}
  - low
  - high
  - {name: answer, dtype: string, meaning: "better or worse if the interval excludes 0, and otherwise inconclusive; none without an interval"}
  - num_cases
  - num_patients
  - num_patients_won
  - cancelling_failure_rate
