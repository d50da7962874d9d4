table: dropped_samples
made_by: make_samples, check_samples or cut_out_nodules
meaning: one row per dropped sample of a data set, with the reason
columns:
  - sample_id
  - patient_id
  - {name: reason, dtype: string, unit: null, nullable: false, meaning: "reason, one of a few"}
  - {name: detail, dtype: string, unit: null, nullable: true, meaning: details}
