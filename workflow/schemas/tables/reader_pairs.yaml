table: reader_pairs
made_by: make_samples
meaning: one row per whole image, structure and pair of readings, on the image's own grid
columns:
  - case
  - patient_id
  - structure
  - {columns_of: compared_pairs, only: [reader_a, reader_b]}
  - dice
  - hd95_mm
  - assd_mm
  - {columns_of: compared_pairs, only: [volume_a_mm3, volume_b_mm3, is_model, unit]}
