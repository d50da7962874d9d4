table: classifier_scores
made_by: score_other_tasks
meaning: "one row per class and sample of a run's held-out fold: label and predicted probability"
columns:
  - run
  - {name: label, dtype: string, unit: null, nullable: false, meaning: "what the network learned: a column of the samples, `several` columns, or a rule of label_malignancy"}
  - sample_id
  - patient_id
  - {name: class, dtype: string, unit: null, nullable: false, meaning: "class compared with all others (of two classes, the second one); `suspicious` means the radiologists' suspicion, not a diagnosis"}
  - {name: is_true, dtype: boolean, unit: null, nullable: false, meaning: "whether the sample belongs to the class"}
  - {name: is_called, dtype: boolean, unit: null, nullable: false, meaning: "whether the network predicts the class: the most probable of several classes, or a probability of at least the threshold for two classes and for several labels"}
  - {name: probability, dtype: number, unit: null, nullable: false, meaning: "predicted probability of the class"}
  - {name: threshold, dtype: number, unit: null, nullable: false, meaning: "threshold with the highest Youden index in the inner cross-validation or on the validation fold; without either, the prevalence in training"}
  - {name: diameter_mm, dtype: number, unit: mm, nullable: true, meaning: "mean diameter over the readers' contours; only for nodules"}
  - {name: diameter_probability, dtype: number, unit: null, nullable: true, meaning: "probability from the baseline, a logistic regression on the diameter, fitted on the training folds"}
  - {name: diameter_called, dtype: boolean, unit: null, nullable: true, meaning: "whether the baseline predicts the class"}
