# The pretrained detector, whose second stage goes on learning from your scans' nodules and false positives.
task: {name: detection, stage: 2}
network: {name: two_stage_detector}
start_from: {weights: pretrained}
crop_vox: [32, 32, 32]
training_crop_vox: null
intensity_window: [-1000.0, 600.0]
max_shift_vox: [0, 0, 0]
intensity: {max_shift: 25.0, max_scale: 0.08, noise_std: 20.0}
batch_size: 32
has_validation_fold: false
# Few steps at a tenth of the original learning rate, to preserve the pretrained weights.
max_steps: 100
optimizer: {name: muon, learning_rate: 0.0005, weight_decay: 0.01}
schedule: {warmup_steps: 10}
# Batch normalisation tracks the current weights, not their average.
ema_decay: 0.0
