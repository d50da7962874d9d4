# Suspicion of malignancy on the real nodule volumes in $QUORUM_REAL_DATA: classic networks from LeNet to
# EfficientNet, and weights pretrained on photographs. One fold each.
#   quorum train --study suspicion
pathvars:
  results: results/studies/suspicion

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

experiments: [suspicion, suspicion_networks, suspicion_imagenet]
run_folds: [0]
