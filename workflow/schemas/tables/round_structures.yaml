table: round_structures
made_by: compare_rounds
meaning: "one row per fine-tuned segmenter, structure and measure: its mean and the earlier model's, on the cases that both held out"
columns:
  - experiment
  - {name: subset, dtype: string, meaning: "a structure; whole: the mean over them, or the only one"}
  - {name: measure, dtype: string, meaning: "dice or hd95_mm against today's consensus; earlier_dice or earlier_hd95_mm for the model that it started from"}
  - {columns_of: summary, only: [value, low, high, standard_deviation, num_samples, num_patients]}
