table: drawn_images
made_by: score_other_tasks
meaning: "one row per image that an experiment's first run drew: generated, not a real sample"
columns:
  - experiment
  - data_kind
  - {name: subject, dtype: string, unit: null, nullable: false, meaning: "`generated`: not a real sample"}
  - {name: number, dtype: integer, unit: null, nullable: false, meaning: "number of the image, from 0"}
  - {name: num_rows, dtype: integer, unit: px, nullable: false, meaning: height}
  - {name: num_columns, dtype: integer, unit: px, nullable: false, meaning: width}
  - {name: pixels, dtype: numbers, unit: null, nullable: false, meaning: "row by row, from 0 to 1, averaged over channels"}
