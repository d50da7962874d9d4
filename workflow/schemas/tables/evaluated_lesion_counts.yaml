table: evaluated_lesion_counts
made_by: evaluate
meaning: "as lesion_counts, for the images of an external test"
columns:
  - {columns_of: evaluated_structures, only: [image, patient_id, site, structure]}
  - {columns_of: lesion_counts, only: [left_out, is_model, num_lesions, num_found, num_false_positives,
      num_predicted, num_disputed, num_ignored, num_of_minority, num_specks, num_predicted_specks, summed_iou,
      object_kind, min_iou]}
  - image_warnings
