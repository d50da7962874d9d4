# A network that takes scans at low dose to full dose, judged by what a detector then finds.
task: {name: restoration, judge: centre_map}
network: {name: residual}
crop_vox: [32, 32, 32]
training_crop_vox: null
max_shift_vox: [0, 0, 0]
intensity: {max_shift: 0.0, max_scale: 0.0, noise_std: 0.0}
flip_axes: [z, y, x]
batch_size: 8
max_steps: 600
validate_every_steps: 600
has_validation_fold: false
optimizer: {learning_rate: 0.002}
