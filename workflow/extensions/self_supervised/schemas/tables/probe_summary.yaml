table: probe_summary
made_by: score_other_tasks
meaning: "one row per experiment and probe: how well a linear model on features does with few labels, over all runs"
columns:
  - experiment
  - data_kind
  - {name: measure, dtype: string, unit: null, nullable: false, meaning: "accuracy (fraction of held-out samples whose class is right) or auroc_like_volume (fraction of pairs of similar volume whose suspicious nodule gets more suspicion)"}
  - {name: features, dtype: string, unit: null, nullable: false, meaning: "learned (without labels), untrained (the same network before training), pixels, or learned - untrained: the paired difference"}
  - {name: num_labels, dtype: integer, unit: null, nullable: false, meaning: training patients whose labels the probe saw}
  - {name: value, dtype: number, unit: null, nullable: true, meaning: "the measure; empty without a pair of similar volume"}
  - low
  - high
  - {name: p_value, dtype: number, unit: null, nullable: true, meaning: "only for the difference: two-sided, uncorrected, from the same resamples as the interval"}
  - {name: num_samples, dtype: integer, unit: null, nullable: false, meaning: number of held-out samples}
  - num_patients
