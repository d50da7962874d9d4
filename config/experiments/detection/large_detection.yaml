# A detector for a GPU and all of LIDC-IDRI. NOT YET RUN: its aim is nnDetection's CPM of 0.93.
# On samples of 1 mm, its levels have voxels of 2 to 32 mm.
# The number of steps is nnDetection's (Baumgartner 2021, arXiv 2106.00817).
task: {name: detection, screened_crops: 8, mined_crops: 2}
network:
  name: centre_map
  channels: [48, 96, 160, 256, 320]
crop_vox: [96, 96, 96]
training_crop_vox: null
intensity_window: [-1000.0, 400.0]
max_shift_vox: [0, 0, 0]
flip_axes: [z, y, x]
intensity: {max_shift: 30.0, max_scale: 0.05, noise_std: 20.0}
batch_size: 6
max_steps: 125000
validate_every_steps: 25000
checkpoint_every_steps: 1000
optimizer: {name: muon, learning_rate: 0.002, weight_decay: 0.1}
schedule: {warmup_steps: 4000}
# Batch normalisation tracks the current weights, not their average.
ema_decay: 0.0
