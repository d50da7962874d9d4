table: round_gains
made_by: compare_rounds
meaning: "one row per fine-tuned experiment: its paired difference from the model that it started from, on the cases that both held out"
columns:
  - experiment
  - {columns_of: first_scores, only: [measure]}
  - {columns_of: compared_model_differences, only: [mean, baseline_mean, difference, low, high, answer, num_cases, num_patients, num_patients_won, cancelling_failure_rate]}
