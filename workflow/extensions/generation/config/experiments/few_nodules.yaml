# Sweep: detectors of nodules that learn from few nodules, from these and generated ones, or from all.
task: {name: detection}
network: {name: centre_map}
crop_vox: [32, 32, 32]
training_crop_vox: null
max_shift_vox: [0, 0, 0]
flip_axes: [z, y, x]
batch_size: 8
max_steps: 800
validate_every_steps: 800
optimizer: {learning_rate: 0.003}
# Batch normalisation tracks the current weights, not their average.
ema_decay: 0.0
sweep: {training_samples.nodules_from: [few, generated, all]}
