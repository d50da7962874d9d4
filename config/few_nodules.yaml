# What the trained reader is worth as a start, with about 40 nodules of one's own. The reader in the box has seen
# all patients, so this takes its run of fold 0, and the patients whom that run held out. After reader.yaml:
#   make run ARGS="--configfile config/few_nodules.yaml"
pathvars:
  results: results/studies/few_nodules

source:
  kind: local
  root: $QUORUM_REAL_DATA
  volumes: lidc-vois/volumes.csv

select_nodules:
  min_annotations: 3
  num_patients: null
  held_out_in: results/studies/reader/split_patients/splits.csv

split_patients:
  test_fraction: 0.0
  num_folds: 2

train_model:
  max_hidden_end_slices: 1
  has_validation_fold: false

predict_samples:
  click_offsets_mm: [0]

explain_predictions:
  methods: []

experiments: [forty]
run_folds: [0, 1]
