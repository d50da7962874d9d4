table: classifier_confusion
made_by: score_other_tasks
meaning: "confusion matrix: one row per true and predicted class, over all runs"
columns:
  - experiment
  - {name: label, dtype: string, unit: null, nullable: false, meaning: "what the network learned: a column of the samples, `several` columns, or a rule of label_malignancy"}
  - data_kind
  - {name: class_true, dtype: string, unit: null, nullable: false, meaning: "true class; `not X` for two classes and for several labels"}
  - {name: class_called, dtype: string, unit: null, nullable: false, meaning: "predicted class"}
  - {name: num_scores, dtype: integer, unit: null, nullable: false, meaning: "number of predictions, over all runs"}
