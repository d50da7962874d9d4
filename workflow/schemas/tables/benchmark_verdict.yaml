table: benchmark_verdict
made_by: score_benchmark
meaning: one row per endpoint of the fifth-reader test, for one entry to a benchmark
columns:
  - {name: experiment, meaning: "the model: the name of the folder of its masks"}
  - data_kind
  - {name: benchmark, dtype: string, unit: null, nullable: false, meaning: "its name and version"}
  - {name: num_samples, meaning: samples that were tested}
  - columns_of: compared_fifth_reader
    only: [verdict, question, endpoint, model, reader, difference, low, high, margin, p_non_inferior, answer,
      num_lesions, num_patients, num_readers, num_annotated_cases, num_missing_cases, num_scored_cases,
      num_failed_cases, num_scored_patients, num_failed_patients, failure_bound, readers_failure_share,
      no_verdict_reason, no_pass_reason, notes]
  - {name: num_seen_patients, dtype: integer, unit: null, nullable: true, meaning: "test patients that the model learned from, as far as its entrant or its files say; missing if unknown"}
  - {name: num_truncated, dtype: integer, unit: null, nullable: false, meaning: nodules left out because they extend beyond the cube}
  - {name: num_too_few_readers, dtype: integer, unit: null, nullable: false, meaning: "nodules left out because fewer than four readers marked them"}
