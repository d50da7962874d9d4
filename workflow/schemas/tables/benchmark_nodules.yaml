table: benchmark_nodules
made_by: a person
meaning: one row per nodule of the frozen split config/benchmarks/lidc_v1.csv, as the study lidc makes it
columns:
  - sample_id
  - patient_id
  - {name: part, dtype: string, unit: null, nullable: false, meaning: "test, or fold0, fold1 and so on; the same for all nodules of a patient"}
