table: fifth_reader
made_by: compare_with_readers
meaning: "one row per experiment, part and endpoint: tests whether the model agrees with the readers as well as they agree with each other. It shows agreement with readers who saw each other's marks, not that the model is better than they are"
columns:
  - experiment
  - {name: part, dtype: string, unit: null, nullable: false, meaning: "cross_validation: each nodule is scored by the runs that held out its fold; test: the locked test set, scored by the ensemble"}
  - data_kind
  - {name: endpoint, dtype: string, unit: null, nullable: false, meaning: "others: model and left-out reader against the majority of the other three; readers: mean Dice of the model with single readers minus mean Dice between pairs of readers; volume: error of the volume of left-out reader and model against the majority of the other three, as a fraction of the mean of both volumes. All must pass"}
  - num_nodules
  - num_patients
  - {name: num_runs, dtype: integer, unit: null, nullable: false, meaning: "number of runs (folds x seeds); for an ensemble, its members"}
  - {name: num_seeds, dtype: integer, unit: null, nullable: false, meaning: number of different seeds}
  - {name: num_truncated, dtype: integer, unit: null, nullable: false, meaning: nodules left out because they extend beyond the cube}
  - {name: num_too_few_readers, dtype: integer, unit: null, nullable: false, meaning: "nodules left out because fewer than four readers marked them, or no Dice exists"}
  - {name: model, dtype: number, unit: null, nullable: true, meaning: "the model's Dice or error: mean over readers, seeds, then nodules"}
  - {name: reader, dtype: number, unit: null, nullable: true, meaning: "the same of the readers, on the same nodules"}
  - {name: difference, dtype: number, unit: null, nullable: true, meaning: "the model's advantage: model minus reader for Dice, reader minus model for the error of the volume"}
  - {name: low, meaning: "lower end of the two-sided 95 % bootstrap interval over patients, which is the one-sided 97.5 % bound"}
  - high
  - {name: seed_smallest, dtype: number, unit: null, nullable: true, meaning: smallest difference for a single seed; missing for an ensemble}
  - {name: seed_largest, dtype: number, unit: null, nullable: true, meaning: largest difference for a single seed}
  - {name: margin, dtype: number, unit: null, nullable: false, meaning: non-inferiority margin in the analysis plan}
  - {name: p_non_inferior, dtype: number, unit: null, nullable: true, meaning: "one-sided: (1 + resampled means at or below -margin) / (resamples + 1), from the same resamples as the interval; below 0.025 if low is above -margin (to within two resamples)"}
  - {name: is_above_margin, dtype: boolean, unit: null, nullable: true, meaning: "low is above -margin; a calculation, not a verdict"}
  - {name: verdict, dtype: string, unit: null, nullable: false, meaning: "not_inferior, not_shown, or none; the same for all endpoints"}
  - {name: no_verdict_reason, dtype: string, unit: null, nullable: true, meaning: "why there is no verdict: simulated images, cut-out volumes, not the test set, an exploratory test-set access, fewer than 3 seeds, an analysis plan other than the frozen one, too few patients"}
  - {name: access, dtype: integer, unit: null, nullable: true, meaning: "number of this access to the test set, over all experiments; missing for cross-validation"}
  - {name: plan_sha256, dtype: string, unit: null, nullable: false, meaning: digest of the analysis plan}
  - {name: num_resamples, dtype: integer, unit: null, nullable: false, meaning: bootstrap resamples of patients}
