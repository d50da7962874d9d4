table: shard_sizes
made_by: plan_shards
meaning: one row per shard, including empty ones
columns:
  - {name: shard, dtype: string, unit: null, nullable: false, meaning: name of the shard}
  - {name: num_series, dtype: integer, unit: null, nullable: false, meaning: series with a selected nodule}
  - {name: num_samples, meaning: selected samples}
  - {name: num_bytes, dtype: integer, unit: byte, nullable: false, meaning: size of its series' DICOM files}
  - {name: samples_mb, dtype: integer, unit: MB, nullable: false, meaning: "expected size of the samples that are made from them; 0 if no rule supplies series"}
