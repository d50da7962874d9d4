# Sweep: the classes of any images from few labels, from scratch and from self-supervised encoders.
task: {name: classification, label: class}
network:
  name: class_map
  channels: [16, 32, 32, 64, 64, 96, 96]
  strides: [2, 1, 2, 1, 2, 1, 1]
  dropout: 0.0
  block: plain
sweep:
  training_patients: [0.1, null]
  start_from.weights:
    - experiment:images_autoencoder
    - experiment:images_masked
    - experiment:images_contrastive
    - null
training_crop_vox: null
max_steps: 400
ema_decay: 0.0
