# Predict the radiologists' ratings of the real nodule volumes in $QUORUM_REAL_DATA. Five folds and no
# test set: every nodule is rated by a network that never saw its patient.
#   quorum train --study rating
pathvars:
  results: results/studies/rating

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
  max_steps: 1200
  network: {channels: [16, 32, 64, 128], norm: instance, num_res_units: 2}
  target: soft
  max_hidden_end_slices: 2

experiments: [unet3d, rating, rating_coverage]
run_folds: [0, 1, 2, 3, 4]
