# Which of nnU-Net's augmentations help? The recipe of nodules.yaml with none, with all, and with each
# alone, on two folds: 14 trainings. A download of 0.2 GB:
#   quorum train --study augmentations
# Only none against all: --config 'experiments=[unet, augmented]'
pathvars:
  results: results/studies/augmentations

source:
  kind: node21
  published_split: true

select_nodules:
  min_annotations: 3
  num_patients: null
split_patients:
  test_fraction: 0.0

train_model:
  batch_size: 4
  max_steps: 2000
  validate_every_steps: 500

predict_samples:
  click_offsets_mm: [0]

explain_predictions:
  methods: []

experiments: [unet, augmented, one_augmentation]
run_folds: [0, 1]
