table: training_fit
made_by: measure_fit
meaning: "one row for each structure in a few of a run's own training cases"
columns:
  - run
  - sample_id
  - structure
  - {name: fit, dtype: number, unit: null, nullable: false, meaning: "for instances and boxes, the F1 of the objects; otherwise the Dice with the consensus, on the labelled voxels. It is no score, because the model has learned from this case"}
