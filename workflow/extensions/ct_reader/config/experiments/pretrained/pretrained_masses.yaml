# The pretrained network for masses: voxels of 4 mm, and crops of 16 cm with synthetic masses.
task: {name: masses}
network: {name: compact_unet}
crop_vox: [40, 40, 40]
training_crop_vox: null
intensity_window: [-1000.0, 400.0]
max_shift_vox: [0, 0, 0]
flip_axes: [x]
batch_size: 4
max_steps: 4000
validate_every_steps: 60000
optimizer: {name: muon, learning_rate: 0.005, weight_decay: 0.1}
schedule: {warmup_steps: 200}
# Batch normalisation tracks the current weights, not their average.
ema_decay: 0.0
