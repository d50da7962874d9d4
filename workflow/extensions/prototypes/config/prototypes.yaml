# Suspicion of malignancy on the real nodule volumes in $QUORUM_REAL_DATA: a network that shows the
# training nodules behind each prediction, beside an ordinary classifier. One fold each.
#   make run ARGS="--configfile workflow/extensions/prototypes/config/prototypes.yaml"
pathvars:
  results: results/studies/prototypes

source:
  kind: local
  root: $QUORUM_REAL_DATA
  volumes: lidc-vois/volumes.csv

label_malignancy:
  diagnosis: $QUORUM_REAL_DATA/lidc-xml/tcia-diagnosis-data-2012-04-20.xls

select_nodules:
  min_annotations: 3
  num_patients: null

plan_shards:
  num_shards: 8

split_patients:
  test_fraction: 0.0

# End slices are hidden at random, because the coverage of a cut-out gives the nodule's extent away.
train_model:
  max_hidden_end_slices: 2

experiments: [suspicion, suspicion_prototypes]
run_folds: [0]
