# Nodules in whole scans: local_detector, and a second stage that learns from its false positives.
task: {name: detection, stage: 2}
network: {name: two_stage_detector}
start_from: {weights: "experiment:local_detector"}
crop_vox: [32, 32, 32]
training_crop_vox: null
max_shift_vox: [0, 0, 0]
batch_size: 32
max_steps: 2400
validate_every_steps: 1200
optimizer: {name: muon, learning_rate: 0.005, weight_decay: 0.1}
# Batch normalisation tracks the current weights, not their average.
ema_decay: 0.0
