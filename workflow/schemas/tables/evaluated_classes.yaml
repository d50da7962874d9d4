table: evaluated_classes
made_by: evaluate
meaning: "one row per image of an external test and output of the classifier, unless that label is unknown"
columns:
  - {name: image, dtype: string, unit: null, nullable: false, meaning: "name of the image"}
  - patient_id
  - {name: site, dtype: string, unit: null, nullable: true, meaning: "its site, if the folder names one"}
  - {name: class, dtype: string, unit: null, nullable: false, meaning: "the model's name of a class or finding; of two classes, the positive one"}
  - {name: probability, dtype: number, unit: null, nullable: false, meaning: "its predicted probability"}
  - {name: is_called, dtype: boolean, unit: null, nullable: false, meaning: "whether the model predicts it, at its own threshold or that of --threshold"}
  - {name: is_true, dtype: boolean, unit: null, nullable: false, meaning: "whether the image has it"}
  - image_warnings
