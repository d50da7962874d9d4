table: changed_labels
made_by: compare_rounds
meaning: "one row per held-out case that was corrected or removed after it was first scored"
columns:
  - {columns_of: first_scores, only: [measure]}
  - {name: sample_id, nullable: true, meaning: "id of the sample; missing if it was removed"}
  - {name: change, dtype: string, meaning: "corrected or removed"}
  - {columns_of: first_scores, only: [first_score]}
  - {name: score, dtype: number, nullable: true, meaning: "the same score today"}
  - {name: num_held_out, dtype: integer, meaning: "number of cases that were scored before, with these"}
  - {name: is_flattering, dtype: boolean, meaning: "whether the changes, taken together, are where the model disagreed, and raise its score"}
