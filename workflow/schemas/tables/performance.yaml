table: performance
made_by: describe_splits
meaning: "one row per experiment, characteristic and level: the model's Dice with the consensus at the smallest click offset, without truncated nodules"
columns:
  - experiment
  - {name: characteristic, dtype: string, unit: null, nullable: false, meaning: "all, part, and those of table_one"}
  - {name: level, dtype: string, unit: null, nullable: false, meaning: value or range; `not known` if missing from the headers}
  - {name: value, dtype: number, unit: null, nullable: true, meaning: "mean Dice over nodules, averaged over seeds first; missing if there are none"}
  - low
  - high
  - {name: num_samples, meaning: nodules with a Dice}
  - num_patients
  - data_kind
