table: brightness_scores
made_by: score_other_tasks
meaning: one row per box of a run's held-out fold
columns:
  - run
  - sample_id
  - patient_id
  - {name: brightness, dtype: number, meaning: "the network's answer: 1 for bright, 0 for dark"}
