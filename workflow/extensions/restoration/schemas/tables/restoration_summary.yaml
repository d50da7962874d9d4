table: restoration_summary
made_by: score_other_tasks
meaning: "one row per version of the held-out images and measure: its mean over the images"
columns:
  - experiment
  - data_kind
  - {name: version, dtype: string, unit: null, nullable: false, meaning: "restored by the network; unchanged; after the best filter; or restored target: the clean target after the network"}
  - {name: measure, dtype: string, unit: null, nullable: false, meaning: "a column of the table restoration_scores"}
  - {name: unit, dtype: string, unit: null, nullable: false, meaning: "the unit of the errors, such as HU"}
  - {name: value, dtype: number, unit: null, nullable: false, meaning: the mean}
  - low
  - high
  - num_samples
  - num_patients
  - {name: num_beaten, dtype: integer, unit: null, nullable: true, meaning: "for gain_db: the images in which it is above 0"}
