table: classifier_calibration
made_by: score_other_tasks
meaning: "one row per class, subject and bin of probability, over all runs: predicted probability against observed fraction"
columns:
  - experiment
  - {name: label, dtype: string, unit: null, nullable: false, meaning: "what the network learned: a column of the samples, `several` columns, or a rule of label_malignancy"}
  - data_kind
  - {name: class, dtype: string, unit: null, nullable: false, meaning: "class compared with all others (of two classes, the second one); `suspicious` means the radiologists' suspicion, not a diagnosis"}
  - {name: subject, dtype: string, unit: null, nullable: false, meaning: "classifier, or diameter (baseline that only uses the readers' mean diameter)"}
  - {name: bin, dtype: integer, unit: null, nullable: false, meaning: "from 0, by probability; empty bins have no row"}
  - {name: bin_low, dtype: number, unit: null, nullable: false, meaning: "lower limit of the bin"}
  - {name: bin_high, dtype: number, unit: null, nullable: false, meaning: "upper limit of the bin, exclusive except for 1"}
  - {name: num_scores, dtype: integer, unit: null, nullable: false, meaning: "number of predictions in the bin, over all runs"}
  - {name: mean_probability, dtype: number, unit: null, nullable: false, meaning: "their mean probability"}
  - {name: share_true, dtype: number, unit: null, nullable: false, meaning: "fraction of them that belong to the class"}
