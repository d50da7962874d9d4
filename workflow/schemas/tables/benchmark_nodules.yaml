table: benchmark_nodules
made_by: export_benchmark
meaning: one row per nodule of a benchmark's frozen split
columns:
  - sample_id
  - patient_id
  - {name: part, dtype: string, unit: null, nullable: false, meaning: "test, or fold0, fold1 and so on; the same for all nodules of a patient"}
