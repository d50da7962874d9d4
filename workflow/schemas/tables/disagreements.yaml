table: disagreements
made_by: check_masks
meaning: "one row per reader's mark in a cube outside the test set, the least agreed first"
columns:
  - sample_id
  - patient_id
  - {name: reader, dtype: string, meaning: "whose mark it is; a number counts among the readers of this lesion"}
  - {name: dice, dtype: number, meaning: "with the majority of the other readers' marks, on the cube's grid"}
  - {name: kind, dtype: string, meaning: "other_place, other_slices, larger, smaller or other_outline"}
  - {name: detail, dtype: string, meaning: "the evidence in words"}
  - data_kind
