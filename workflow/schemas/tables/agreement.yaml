table: agreement
made_by: measure_agreement
meaning: one row per comparison of readers of one nodule, on the native grid
columns:
  - sample_id
  - {name: kind, dtype: string, unit: null, nullable: false, meaning: "pair: two readers; against_others: one reader against the majority of the nodule's other readers"}
  - {name: reader_a, dtype: integer, unit: null, nullable: false, meaning: reader; 1 is the nodule's first annotation}
  - {name: reader_b, dtype: integer, unit: null, nullable: true, meaning: "second reader of a pair; missing for against_others"}
  - {name: dice, dtype: number, unit: null, nullable: true, meaning: "Dice; 0 if one mask is empty, missing if both are"}
  - {name: iou, dtype: number, unit: null, nullable: true, meaning: "intersection over union (IoU); 0 if one mask is empty, missing if both are"}
  - {name: hd95_mm, dtype: number, unit: mm, nullable: true, meaning: larger of the two directed 95th percentiles of surface distances; missing if a mask is empty}
  - {name: assd_mm, dtype: number, unit: mm, nullable: true, meaning: "mean surface distance, both directions pooled; missing if a mask is empty"}
  - {name: is_empty_mask, dtype: boolean, unit: null, nullable: false, meaning: at least one of the two masks is empty}
