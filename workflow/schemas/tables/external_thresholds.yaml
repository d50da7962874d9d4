table: external_thresholds
made_by: evaluate
meaning: "one row per class, threshold and measure of an external test; a threshold that is chosen from it flatters the model on these cases"
columns:
  - {name: class, dtype: string, unit: null, nullable: false, meaning: "the class or finding that is compared with the rest"}
  - {name: threshold, dtype: number, unit: null, nullable: false, meaning: "the probability from which it is predicted"}
  - {name: set_by, dtype: string, unit: null, nullable: true, meaning: "`model` for the model's own threshold, and `user` for that of --threshold"}
  - {name: measure, dtype: string, unit: null, nullable: false, meaning: "sensitivity or specificity"}
  - {name: value, dtype: number, unit: null, nullable: true, meaning: "its value at this threshold"}
  - low
  - high
  - {name: num_samples, dtype: integer, unit: null, nullable: false, meaning: "images that it rests on: those with the class, or those without"}
  - num_patients
