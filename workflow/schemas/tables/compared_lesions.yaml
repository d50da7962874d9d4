table: compared_lesions
made_by: compare
meaning: one row per connected component of the readers' union that contains a reader's lesion
columns:
  - case
  - structure
  - {name: lesion, dtype: integer, meaning: "its number in the case, the largest first"}
  - {name: marked_by, dtype: string, meaning: "readers and models who cover a tenth of its smallest drawing, separated by semicolons"}
  - {name: missed_by, dtype: string, nullable: true, meaning: "those who annotated the structure, but not this lesion"}
  - {name: num_marking, dtype: integer, meaning: "readers who marked it"}
  - {name: num_readers, dtype: integer, meaning: "readers who annotated it"}
  - {name: volume_any_mm3, dtype: number, unit: mm³, meaning: "volume that at least one reader drew"}
  - {name: center_lps_mm, dtype: numbers, unit: mm, meaning: "its centre: x, y, z"}
  - {name: unit, dtype: string, meaning: "mm, or pixel for images without a spacing: then all lengths and volumes are in pixels"}
  - patient_id
