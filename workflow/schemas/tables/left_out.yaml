table: left_out
made_by: score_other_tasks
meaning: "one row per run, input and measure: the result on the held-out fold without that input; for experiments with clinical data"
columns:
  - run
  - {name: left_out, dtype: string, unit: null, nullable: false, meaning: "nothing, the image, or a column of the data set"}
  - {name: measure, dtype: string, unit: null, nullable: false, meaning: "the task's validation measures, such as loss and auroc"}
  - {name: value, dtype: number, unit: null, nullable: true, meaning: value of the measure}
  - {name: num_samples, dtype: integer, unit: null, nullable: false, meaning: number of samples in the fold}
