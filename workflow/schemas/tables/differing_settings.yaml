table: differing_settings
made_by: list_runs
meaning: "one row per experiment and setting in which the networks of one task differ, as they were trained"
columns:
  - {name: task, dtype: string, unit: null, nullable: false, meaning: "what they learn, such as segmentation"}
  - {name: setting, dtype: string, unit: null, nullable: false, meaning: "its key, such as optimizer.name"}
  - {name: experiment, dtype: string, unit: null, nullable: false, meaning: the experiment}
  - {name: value, dtype: string, unit: null, nullable: true, meaning: "its value; missing if the experiment has no such setting"}
