table: withheld_maps
made_by: score_other_tasks
meaning: "one row per run of a classifier whose lesion detector has failed its test, so that a heat map isn't shown"
columns:
  - run
  - {name: reason, dtype: string, unit: null, nullable: false, meaning: "which map it is, and how well its detector separated the classes"}
