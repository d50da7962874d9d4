table: paper_caveats
made_by: reproduce_papers
meaning: one row per variant of a paper's protocol, which shows what its figures hide
columns:
  - {name: paper, dtype: string, unit: null, nullable: false, meaning: the name of its file in config/papers}
  - {name: question, dtype: string, unit: null, nullable: false, meaning: what the variants answer}
  - {name: variant, dtype: string, unit: null, nullable: false, meaning: what was measured; the paper's own way comes first}
  - {name: ours, dtype: number, unit: null, nullable: false, meaning: a share or a count}
  - {name: low, dtype: number, unit: null, nullable: true, meaning: lower end of its interval}
  - {name: high, dtype: number, unit: null, nullable: true, meaning: upper end of its interval}
  - {name: interval, dtype: string, unit: null, nullable: true, meaning: what the interval is; missing for a count}
