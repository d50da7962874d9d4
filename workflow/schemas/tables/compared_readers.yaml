table: compared_readers
made_by: compare
meaning: one row per structure and reader or model, with its means against the other readers
columns:
  - structure
  - {name: reader, dtype: string, meaning: "name of the reader or model"}
  - is_model
  - num_cases
  - num_patients
  - pair_measures
  - num_penalized
  - dice_others
  - dice_within
  - {name: volume_mm3, dtype: number, unit: mm³, meaning: "volume of the mask; in 2D, its area"}
  - volume_bias
  - num_empty_masks
  - lesion_outcomes
  - {name: unit, dtype: string, meaning: "mm, or pixel for images without a spacing: then all lengths and volumes are in pixels"}
  - intervals
