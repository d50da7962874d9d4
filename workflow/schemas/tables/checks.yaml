table: checks
made_by: check_samples
meaning: one row per data check and scope
columns:
  - {name: check, dtype: string, unit: null, nullable: false, meaning: name of the check}
  - {name: scope, dtype: string, unit: null, nullable: false, meaning: "what was checked: all, the name of a shard, a reader, or the properties of a shortcut baseline"}
  - {name: is_passed, dtype: boolean, unit: null, nullable: false, meaning: false stops the run at accept_samples}
  - {name: value, dtype: number, unit: null, nullable: true, meaning: "measured value, in the check's unit"}
  - {name: limit, dtype: number, unit: null, nullable: true, meaning: limit for the value}
  - {name: detail, dtype: string, unit: null, nullable: true, meaning: "explanation, and the first items that fail"}
