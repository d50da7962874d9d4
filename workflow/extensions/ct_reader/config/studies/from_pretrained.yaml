# How much does pretraining help with only about 40 nodules? The pretrained models have seen all
# patients, so this takes their run of fold 0, and the patients whom that run held out. The first
# command trains that run, which takes hours unless it already exists.
#   quorum train results/studies/pretrained/train_model/pretrained_segmentation/fold0_seed0/model.pt --study pretrained
#   quorum train --study from_pretrained
pathvars:
  results: results/studies/from_pretrained

source:
  kind: node21

select_nodules:
  min_annotations: 3
  num_patients: null
  held_out_in: results/studies/pretrained/split_patients/splits.csv

plan_shards:
  num_shards: 2

split_patients:
  test_fraction: 0.0
  num_folds: 2

train_model:
  has_validation_fold: false

predict_samples:
  click_offsets_mm: [0]

explain_predictions:
  methods: []

experiments: [forty]
run_folds: [0, 1]
