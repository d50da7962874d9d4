table: offsets
made_by: compare_experiments
meaning: one row per experiment and click offset; Dice of the model against the consensus
columns:
  - experiment
  - {name: offset_mm, dtype: number, unit: mm, nullable: false, meaning: distance of the click from the centre of a reader's mask}
  - num_samples
  - {name: dice, dtype: number, unit: null, nullable: true, meaning: mean over nodules}
  - low
  - high
  - data_kind
