table: plans
made_by: list_runs
meaning: "one row per decision of the planner, for each experiment that has a plan"
columns:
  - {name: experiment, dtype: string, unit: null, nullable: false, meaning: name of the experiment}
  - {name: settings, dtype: string, unit: null, nullable: false, meaning: "the settings of train_model that were chosen, with their values, as YAML"}
  - {name: why, dtype: string, unit: null, nullable: false, meaning: the reason for them}
