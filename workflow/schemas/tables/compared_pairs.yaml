table: compared_pairs
made_by: compare
meaning: one row per case, structure and pair of readers, and per model and reader; with repeats, the mean over all pairs of their readings
columns:
  - case
  - structure
  - {name: reader_a, dtype: string, meaning: "name of a reader or model"}
  - {name: reader_b, dtype: string, meaning: "name of the other reader"}
  - pair_measures
  - {name: added_path_length_back_mm, dtype: number, unit: mm, meaning: "the same from the second mask to the first"}
  - {name: volume_a_mm3, dtype: number, unit: mm³, meaning: "volume of the first mask; in 2D, its area"}
  - {name: volume_b_mm3, dtype: number, unit: mm³, meaning: "that of the second"}
  - is_model
  - {name: unit, dtype: string, meaning: "mm, or pixel for images without a spacing: then all lengths and volumes are in pixels"}
  - patient_id
