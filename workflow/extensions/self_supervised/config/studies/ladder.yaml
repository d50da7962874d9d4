# How many labels are needed? Encoders learn from real nodules without labels, and are probed with 10 to 100 % of
# the patients' ratings. Networks that start from them learn ratings from 10 % and masks from 10 to 100 %,
# compared with training from scratch. One fold; a download of 0.2 GB.
#   quorum train --study ladder
pathvars:
  results: results/studies/ladder

source:
  kind: node21
  published_split: true

select_nodules:
  min_annotations: 3
  num_patients: null

split_patients:
  test_fraction: 0.0

train_model:
  crop_vox: [32, 32, 32]
  training_crop_vox: null
  flip_axes: [z, y, x]
  max_shift_vox: [3, 3, 3]
  batch_size: 24
  has_validation_fold: false
  optimizer: {learning_rate: 0.002}
  # Batch normalisation tracks the current weights, not their average.
  ema_decay: 0.0

predict_samples:
  click_offsets_mm: [0]
  flips: false

explain_predictions:
  methods: []

experiments:
  - encoder_autoencoder
  - encoder_masked
  - encoder_contrastive
  - encoder_recurrent
  - few_ratings
  - few_nodule_masks
run_folds: [0]
