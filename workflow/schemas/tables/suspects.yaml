table: suspects
made_by: check_labels
meaning: "one row per labelled case outside the test set, those whose labels are most in doubt first"
columns:
  - {name: rank, dtype: integer, meaning: "from 1. The cases with a cause come first, and then the score decides"}
  - case
  - {name: stands_out, dtype: boolean, meaning: "whether it has a cause, or a score of at least 1, or had in an earlier run with the same labels; false if you have called it right"}
  - {name: cause, dtype: string, nullable: true, meaning: "swapped, shifted, mirrored, missing, skipped_slices, empty_mask, far_from_readers, other_case or other_class; empty if no simple repair explains the difference"}
  - {name: detail, dtype: string, nullable: true, meaning: "the evidence in words, such as the size of a shift"}
  - {name: reader, dtype: string, nullable: true, meaning: "whose mask it is, if the study has several readers; several with the same fault are separated by semicolons"}
  - {name: other_case, dtype: string, nullable: true, meaning: "the case to which the mask belongs, if the cause is other_case"}
  - {name: structure, dtype: string, nullable: true, meaning: "the structure or class that is most in doubt"}
  - {name: fit, dtype: number, nullable: true, meaning: "that structure's Dice with the model's mask, or that class's predicted probability"}
  - {name: score, dtype: number, meaning: "how unusual the fit is, or the structure's place, size or intensity; no probability"}
  - {name: is_held_out, dtype: boolean, meaning: "whether the model was trained without this case"}
  - experiment
  - data_kind
  - {name: is_called_right, dtype: boolean, nullable: true, may_be_absent: true, meaning: "whether you have decided so. These cases come last"}
  - {name: run_name, dtype: string, nullable: true, may_be_absent: true, meaning: "the model's folder, such as fold0_seed0"}
