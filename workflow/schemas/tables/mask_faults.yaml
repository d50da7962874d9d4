table: mask_faults
made_by: check_masks
meaning: "one row per reader and case outside the test set whose masks look wrong without a model"
columns:
  - case
  - {name: reader, dtype: string, meaning: "whose mask it is"}
  - structure
  - {name: kind, dtype: string, meaning: "skipped_slices, empty_mask or far_from_readers"}
  - {name: detail, dtype: string, meaning: "the evidence in words"}
  - data_kind
