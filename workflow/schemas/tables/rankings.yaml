table: rankings
made_by: score_ranking
meaning: "one row per ensemble and ranking of its test cases: how well it puts poor results first"
columns:
  - experiment
  - data_kind
  - {name: ranking, dtype: string, meaning: "by the runs' agreement, by predicted size, by chance, or ideal, by the true risk"}
  - {name: aurc, dtype: number, meaning: "area under the risk-coverage curve; lower is better"}
  - {name: gain, dtype: number, nullable: true, meaning: "for size and chance, this AURC minus that of agreement"}
  - low
  - high
  - {name: num_worst_found, dtype: number, meaning: "worst cases among the checked ones; with ties, the expected number"}
  - {name: num_worst, dtype: integer, meaning: "the tenth of the cases with the highest risk, without those that are right"}
  - {name: num_checked, dtype: integer, meaning: "the fifth of the cases that the ranking puts first"}
  - num_cases
  - num_patients
  - {name: models_sha256, dtype: string, meaning: "digest of the ensemble's files"}
