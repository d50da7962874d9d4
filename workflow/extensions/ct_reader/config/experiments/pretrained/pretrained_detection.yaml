# The detector: pretrained_candidates, and a second stage that learns from its false positives.
task: {name: detection, stage: 2}
network: {name: two_stage_detector}
start_from: {weights: "experiment:pretrained_candidates"}
crop_vox: [32, 32, 32]
training_crop_vox: null
intensity_window: [-1000.0, 600.0]
max_shift_vox: [0, 0, 0]
intensity: {max_shift: 25.0, max_scale: 0.08, noise_std: 20.0}
batch_size: 32
max_steps: 2400
validate_every_steps: 60000
checkpoint_every_steps: 500
optimizer: {name: muon, learning_rate: 0.005, weight_decay: 0.1}
schedule: {warmup_steps: 30}
# Batch normalisation tracks the current weights, not their average.
ema_decay: 0.0
