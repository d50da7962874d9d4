# Nodules made from a description, in real lung (rectified flow).
task: {name: generation, judge: rating, num_steps: 8}
network: {name: inpainting_unet, channels: [24, 48, 64], patch_side: 2}
crop_vox: [32, 32, 32]
training_crop_vox: null
flip_axes: [z, y, x]
max_shift_vox: [0, 0, 0]
intensity: {max_shift: 0.0, max_scale: 0.0, noise_std: 0.0}
batch_size: 8
max_steps: 800
validate_every_steps: 800
has_validation_fold: false
optimizer: {name: muon, learning_rate: 0.005}
ema_decay: 0.0
