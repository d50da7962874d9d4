table: splits
made_by: split_patients
meaning: one row per patient
columns:
  - patient_id
  - {name: part, dtype: string, unit: null, nullable: false, meaning: "test, or fold0, fold1 and so on; train for those who are never held out"}
  - {name: site, dtype: string, unit: null, nullable: true, meaning: "where or how the patient was scanned, if split_patients.site names a column"}
  - {name: num_samples, meaning: selected samples of the patient}
