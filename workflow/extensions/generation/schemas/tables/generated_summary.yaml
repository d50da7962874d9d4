table: generated_summary
made_by: score_other_tasks
meaning: "one row per experiment, subject and word of the description: how well it is read back"
columns:
  - experiment
  - data_kind
  - {name: subject, dtype: string, unit: null, nullable: false, meaning: "real or generated"}
  - {name: word, dtype: string, unit: null, nullable: false, meaning: what was described}
  - {name: value, dtype: number, unit: null, nullable: true, meaning: "correlation between what was said and what was read, at equal diameters; empty for the diameter"}
  - low
  - high
  - {name: error_mm, dtype: number, unit: mm, nullable: true, meaning: mean absolute difference between the diameter that was asked for and the measured one}
  - num_samples
