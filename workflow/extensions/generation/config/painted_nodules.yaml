# Make nodules from what radiologists would say of them: by a flow and by a GAN, each judged by a network
# that reads the description back. A third generator learns from a tenth of the patients, for
# few_nodules.yaml. One fold.
#   make run ARGS="--configfile workflow/extensions/generation/config/painted_nodules.yaml"
pathvars:
  results: results/studies/painted_nodules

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

train_model:
  max_hidden_end_slices: 2

experiments: [painted_nodules_gan, painted_nodules, painted_few]
run_folds: [0]
