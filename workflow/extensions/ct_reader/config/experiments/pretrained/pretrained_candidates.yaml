# The detector's first stage: a heat map of nodule centres, from crops of 32 mm. Its study sets the steps.
task: {name: detection, varies_crops: true}
network: {name: local_detector}
crop_vox: [32, 32, 32]
training_crop_vox: null
intensity_window: [-1000.0, 600.0]
max_shift_vox: [0, 0, 0]
flip_axes: [z, y, x]
intensity: {max_shift: 30.0, max_scale: 0.1, noise_std: 0.0}
batch_size: 16
validate_every_steps: 60000
checkpoint_every_steps: 500
optimizer: {name: muon, learning_rate: 0.006, weight_decay: 0.1}
schedule: {warmup_steps: 100}
# Batch normalisation tracks the current weights, not their average.
ema_decay: 0.0
