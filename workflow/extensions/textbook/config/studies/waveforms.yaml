# Signals as images: which lead of an ECG is it? DICOM waveforms as scalograms, with 2D networks.
# Without `root`, the ten seconds that come with pydicom; for your own:
#   --config 'source={root: folder}' 'pathvars={results: results/studies/my_waveforms}'
# They are one patient's, so the scores only show that it works.
#   make run ARGS="--configfile workflow/extensions/textbook/config/studies/waveforms.yaml"
pathvars:
  results: results/studies/waveforms

source:
  kind: waveforms

plan_shards:
  num_shards: 1

make_samples:
  spacing_mm: [1, 1, 1]
  shape_vox: null

split_patients:
  test_fraction: 0.0

train_model:
  task: {name: classification, label: class}
  intensity_window: auto
  crop_vox: auto
  training_crop_vox: null
  max_shift_vox: [0, 0, 0]
  flip_axes: []
  intensity: {max_shift: 0.0, max_scale: 0.1, noise_std: 0.0}
  batch_size: 16
  max_steps: 300
  validate_every_steps: 100
  optimizer: {learning_rate: 0.003}
  ema_decay: 0.0
  has_validation_fold: false

experiments: [convolutions, autoencoder]
