table: costs
made_by: summarize_benchmarks
meaning: "one row per rule: the longest time and the most memory that were measured"
columns:
  - {name: rule, dtype: string, unit: null, nullable: false, meaning: "rule"}
  - {name: num_jobs, dtype: integer, unit: null, nullable: false, meaning: number of jobs}
  - {name: max_wall_s, dtype: number, unit: s, nullable: false, meaning: "wall time of the longest job"}
  - {name: max_memory_mb, dtype: number, unit: MB, nullable: false, meaning: peak resident memory of any job}
