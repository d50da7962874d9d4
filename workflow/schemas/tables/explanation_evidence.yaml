table: explanation_evidence
made_by: explain_predictions
meaning: "no rows: it replaces the table in which some tasks list what each explained prediction is made of"
columns:
  - run
  - sample_id
  - patient_id
