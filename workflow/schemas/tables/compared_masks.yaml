table: compared_masks
made_by: compare
meaning: one row per case, structure and reader or model
columns:
  - case
  - structure
  - {name: reader, dtype: string, meaning: "name of the reader or model"}
  - {name: volume_mm3, dtype: number, unit: mm³, meaning: "volume of the mask; in 2D, its area"}
  - volume_bias
  - dice_others
  - lesion_outcomes
  - is_model
  - {name: unit, dtype: string, meaning: "mm, or pixel for images without a spacing: then all lengths and volumes are in pixels"}
  - patient_id
