# Quorum's original recipe: a 3D U-Net on random crops, augmented by flips and shifts alone.
network: {name: strided_unet, channels: [32, 64, 128, 256], strides: [2, 2, 2], num_res_units: 2, norm: instance}
target: consensus
crop_vox: [32, 64, 64]
training_crop_vox: null
flip_axes: [y, x]
max_shift_vox: [4, 8, 8]
intensity: {max_shift: 0.0, max_scale: 0.0, noise_std: 0.0}
batch_size: 8
max_steps: 20000
validate_every_steps: 500
checkpoint_every_steps: 250
ema_decay: 0.0
postprocess: []
