table: rating_summary
made_by: score_other_tasks
meaning: "one row per source of the mask, rating, measure and subject; folds are pooled, seeds averaged"
columns:
  - experiment
  - data_kind
  - {name: mask_source, dtype: string, unit: null, nullable: false, meaning: "mask given to the network with the image: the readers' majority, or that of a model that never saw the patient"}
  - {name: rating, dtype: string, unit: null, nullable: false, meaning: "one of the nine ratings; malignancy is the radiologists' suspicion, not a diagnosis"}
  - {name: measure, dtype: string, unit: null, nullable: false, meaning: "correlation and absolute_error against the readers' mean; spread_correlation against their standard deviation; auroc for a median above 3 against a median below 3; auroc_like_volume, the same for pairs whose volumes differ by at most 25 %; auroc_others, against the median of the other readers, each reader left out in turn"}
  - {name: subject, dtype: string, unit: null, nullable: false, meaning: "model; characteristics (suspicion derived from the other predicted ratings and the size); diameter or volume alone (for auroc_others, those that the left-out reader drew); reader (the left-out one); or the difference of two"}
  - {name: value, dtype: number, unit: null, nullable: true, meaning: value of the measure}
  - low
  - high
  - num_samples
  - num_patients
