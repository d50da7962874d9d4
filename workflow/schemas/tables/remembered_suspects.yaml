table: remembered_suspects
made_by: check_labels
meaning: "one row per mask or class that has ever stood out; later runs and fine-tuned studies keep the row"
columns:
  - {columns_of: first_scores, only: [image_digest]}
  - {name: reader, dtype: string, nullable: true, meaning: "whose mask it is; empty for a class"}
  - {name: labels_digest, dtype: string, meaning: "digest of the mask or class as it was"}
  - {name: is_called_right, dtype: boolean, meaning: "whether the row instead records which mask was meant by a decision without a digest"}
  - {columns_of: suspects, only: [cause, detail, other_case, structure]}
