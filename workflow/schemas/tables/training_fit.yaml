table: training_fit
made_by: measure_fit
meaning: "one row for each structure in a few of a run's own training cases"
columns:
  - run
  - sample_id
  - structure
  - {name: fit, dtype: number, unit: null, nullable: false, meaning: "Dice with the consensus; for sparse masks, on the labelled voxels; for instances and boxes, the F1 of the objects. It is no score, because the model has learned from this case"}
