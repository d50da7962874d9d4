table: benchmark_summary
made_by: score_benchmark
meaning: one row per measure, reference and side; means over the test nodules that are within their cubes
columns:
  - {name: experiment, meaning: "the model: the name of the folder of its masks"}
  - data_kind
  - {name: measure, dtype: string, unit: null, nullable: false, meaning: a column of the table scores}
  - {name: reference, dtype: string, unit: null, nullable: false, meaning: "others: the majority of three readers, with each left out in turn; readers: single readers"}
  - {name: side, dtype: string, unit: null, nullable: false, meaning: "model, reader, or their difference, model minus reader"}
  - {name: value, dtype: number, unit: "the measure's", nullable: false, meaning: mean over nodules}
  - {name: low, unit: "the measure's"}
  - {name: high, unit: "the measure's"}
  - num_samples
  - num_patients
