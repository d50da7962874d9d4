table: duplicates
made_by: check_samples
meaning: one row per image that has a duplicate in another part of the split; none if duplicates are kept
columns:
  - sample_id
  - patient_id
  - {name: duplicate_group, dtype: integer, unit: null, nullable: false, meaning: a number that the duplicates of an image share}
