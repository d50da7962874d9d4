table: pretrained_patients
made_by: export_pretrained
meaning: one row per pretrained model and patient that it learned from
columns:
  - {name: part, dtype: string, unit: null, nullable: false, meaning: "detection, masses, segmentation or rating"}
  - patient_id
  - {name: num_samples, dtype: integer, unit: null, nullable: false, meaning: "nodules and scans of the patient"}
