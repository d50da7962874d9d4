table: compared_sides
made_by: compare
meaning: one row per case, structure and side
columns:
  - case
  - structure
  - {name: side, dtype: string, meaning: "direction from the lesion's centre: in the patient, or else in the image"}
  - {name: distance_mm, dtype: number, unit: mm, meaning: "mean distance between two readers' surfaces on that side"}
  - {name: unit, dtype: string, meaning: "mm, or pixel for images without a spacing: then all lengths and volumes are in pixels"}
  - patient_id
