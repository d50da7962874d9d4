table: compared_summary
made_by: compare
meaning: one row per structure, model, measure and reference, as in a study's table summary; the consensus is what at least half of the readings contain
columns:
  - structure
  - {name: name, dtype: string, meaning: "name of the model"}
  - {name: measure, dtype: string, meaning: "as in the table summary"}
  - {columns_of: summary, only: [reference, value, low, high, median, num_samples, num_patients, num_penalized]}
  - {columns_of: compared_pairs, only: [unit]}
  - num_failed_patients
  - failure_bound
