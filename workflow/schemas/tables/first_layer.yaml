table: first_layer
made_by: score_other_tasks
meaning: "one row per unit of the first layer of an experiment's first run, up to 64: its weights, averaged over channels; of kernels in 3D, the middle slice"
columns:
  - experiment
  - data_kind
  - {name: unit, dtype: integer, unit: null, nullable: false, meaning: "number of the unit, from 0"}
  - {name: num_rows, dtype: integer, unit: px, nullable: false, meaning: height}
  - {name: num_columns, dtype: integer, unit: px, nullable: false, meaning: width}
  - {name: weights, dtype: numbers, unit: null, nullable: false, meaning: row by row}
