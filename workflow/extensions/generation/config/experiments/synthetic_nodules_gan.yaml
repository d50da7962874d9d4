# Nodules made from a description by a generative adversarial network, in real lung.
task: {name: adversarial, judge: rating}
network: {name: inpainting_unet, channels: [24, 48, 64], patch_side: 2}
crop_vox: [32, 32, 32]
training_crop_vox: null
flip_axes: [z, y, x]
max_shift_vox: [0, 0, 0]
intensity: {max_shift: 0.0, max_scale: 0.0, noise_std: 0.0}
batch_size: 8
max_steps: 400
validate_every_steps: 400
has_validation_fold: false
optimizer: {learning_rate: 0.0005}
