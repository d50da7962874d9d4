# Sweep: nodules' ratings from few labels, from scratch and from the two best encoders of the ladder.
task: {name: rating}
network:
  name: class_map
  channels: [16, 32, 32, 64, 64, 96, 96]
  strides: [2, 1, 2, 1, 2, 1, 1]
  dropout: 0.0
  block: plain
training_patients: 0.1
sweep:
  start_from.weights:
    - experiment:encoder_autoencoder
    - experiment:encoder_contrastive
    - null
seeds: [0, 1, 2]
batch_size: 16
max_steps: 300
