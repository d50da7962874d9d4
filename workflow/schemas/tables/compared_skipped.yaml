table: compared_skipped
made_by: compare
meaning: one row per case or file that wasn't compared
columns:
  - {name: name, dtype: string, meaning: "the case or file"}
  - {name: reason, dtype: string, meaning: "why"}
  - {name: detail, dtype: string, nullable: true, meaning: "more on it"}
