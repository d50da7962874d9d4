table: compared_power
made_by: compare
meaning: one row per structure and number of patients, predicted from the readers' masks alone
columns:
  - structure
  - {name: num_patients, meaning: "patients in a future study"}
  - {name: chance, dtype: number, meaning: "the chance that a model as good as one of these readers passes the fifth-reader test"}
