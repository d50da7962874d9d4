table: agreement
made_by: measure_agreement
meaning: one row per comparison of readers of one nodule, on the native grid
columns:
  - sample_id
  - {name: kind, dtype: string, unit: null, nullable: false, meaning: "pair: two readers; against_others: one reader against the majority of the nodule's other readers, as the mean of both rules for ties"}
  - {name: reader_a, dtype: integer, unit: null, nullable: false, meaning: reader; 1 is the nodule's first annotation}
  - {name: reader_b, dtype: integer, unit: null, nullable: true, meaning: "second reader of a pair; missing for against_others"}
  - common_measures
  - {name: is_empty_mask, dtype: boolean, unit: null, nullable: false, meaning: "at least one of the two masks is empty; distances are then missing, and overlaps are 0, or missing if both are empty"}
