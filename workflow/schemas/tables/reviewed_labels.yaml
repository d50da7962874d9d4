table: reviewed_labels
made_by: list_samples
meaning: "one row per correction or decision in your review folder"
columns:
  - case
  - {name: reader, dtype: string, nullable: true, meaning: "whose mask it is, unless it is the only one, or the whole case is meant"}
  - {name: state, dtype: string, meaning: "corrected, right or left out; open for an exported suspect without a decision; outdated if the mask has changed since its decision"}
  - {name: knows_mask, dtype: boolean, meaning: "false for a decision that you typed without the mask's digest"}
