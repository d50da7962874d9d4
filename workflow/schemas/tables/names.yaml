table: names
made_by: list_samples
meaning: one row per sample of your own data, with its pseudonyms in the report and in exports; keep it to yourself
columns:
  - sample_id
  - patient_id
  - {name: original_sample_id, dtype: string, unit: null, nullable: false, meaning: "its id in the files, for example a SeriesInstanceUID"}
  - {name: original_patient_id, dtype: string, unit: null, nullable: false, meaning: "its patient's id in the files, for example a PatientID"}
