table: history
made_by: train_model
meaning: one row per training step of a run; no rows for baselines
columns:
  - run
  - {name: step, dtype: integer, unit: null, nullable: false, meaning: "number of the step, from 1"}
  - {name: epoch, dtype: integer, unit: null, nullable: false, meaning: number of completed passes over the training samples}
  - {name: loss, dtype: number, unit: null, nullable: false, meaning: "training loss of this step"}
  - {name: learning_rate, dtype: number, unit: null, nullable: false, meaning: learning rate of this step}
  - {name: "loss_*", dtype: number, unit: null, nullable: true, meaning: "a weighted term of the loss, if the task reports it"}
  - {name: "validation_*", dtype: number, unit: null, nullable: true, meaning: "a measure of the task on the validation fold, for example the mean Dice at probability 0.5 with the crop at the sample's centre; missing between validations"}
  - {name: "held_out_*", dtype: number, unit: null, nullable: true, meaning: "the same measure on up to eight of the scored samples, during a long segmentation without a validation fold; it selects nothing"}
  - {name: duration_s, dtype: number, unit: s, nullable: false, meaning: "wall time of this step, without validation"}
