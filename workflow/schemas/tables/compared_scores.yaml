table: compared_scores
made_by: compare
meaning: one row per case, structure, model, subject and reference, as in the table scores
columns:
  - case
  - structure
  - patient_id
  - {name: name, dtype: string, meaning: "name of the model"}
  - {columns_of: scores, only: [subject, reference]}
  - measures
  - {columns_of: scores, only: [is_hit, volume_mm3, is_empty, is_penalized]}
