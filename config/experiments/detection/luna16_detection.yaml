# The detector of the paper luna16: a heat map of nodule centres, learned from crops of 80 mm.
task: {name: detection, varies_crops: true, screened_crops: 4, mined_crops: 1}
network: {name: centre_map}
crop_vox: [40, 40, 40]
training_crop_vox: null
intensity_window: [-1000.0, 150.0]
max_shift_vox: [0, 0, 0]
flip_axes: [z, y, x]
intensity: {max_shift: 30.0, max_scale: 0.05, noise_std: 4.0}
batch_size: 4
validate_every_steps: 60000
optimizer: {name: muon, learning_rate: 0.005, weight_decay: 0.1}
# Batch normalisation tracks the current weights, not their average.
ema_decay: 0.0
