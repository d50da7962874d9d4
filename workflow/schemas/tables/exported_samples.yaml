table: exported_samples
made_by: export_samples
meaning: one row per sample that was written in nnU-Net's format
columns:
  - sample_id
  - patient_id
  - {columns_of: splits, only: [part]}
  - data_kind
