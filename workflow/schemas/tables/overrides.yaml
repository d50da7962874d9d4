table: overrides
made_by: a person
meaning: one row per reviewed decision for grouping by reader
columns:
  - {name: action, dtype: string, unit: null, nullable: false, meaning: "together: one nodule (one reader's annotations are merged); apart: never one"}
  - {name: annotation_ids, dtype: strings, unit: null, nullable: false, meaning: "two or more annotations of one series"}
  - {name: reason, dtype: string, unit: null, nullable: false, meaning: reason}
  - {name: author, dtype: string, unit: null, nullable: false, meaning: "who decided"}
  - {name: date, dtype: string, unit: null, nullable: false, meaning: "YYYY-MM-DD"}
