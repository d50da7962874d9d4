table: evaluated_scores
made_by: evaluate
meaning: one row per image of an external test, structure, subject and reference, as in the table scores
columns:
  - {columns_of: evaluated_structures, only: [image, patient_id, site, structure, point]}
  - {columns_of: scores, only: [subject, reference]}
  - measures
  - {columns_of: scores, only: [is_hit, volume_mm3, is_empty, is_penalized]}
  - image_warnings
