table: evaluated_lesions
made_by: evaluate
meaning: "as lesion_scores, for the images of an external test"
columns:
  - {columns_of: evaluated_structures, only: [image, patient_id, site, structure]}
  - {columns_of: lesion_scores, only: [outcome, confidence, diameter_mm, x_mm, y_mm, z_mm, iou, hit_at_percent]}
  - image_warnings
