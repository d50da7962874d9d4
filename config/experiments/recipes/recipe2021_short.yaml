# recipe2021 for a CPU, once with each ground truth: 1,500 steps of 2 crops, not 20,000 of 8.
sweep: {target: [majority, staple]}
network: {name: strided_unet, channels: [32, 64, 128, 256], strides: [2, 2, 2], num_res_units: 2, norm: instance}
crop_vox: [32, 64, 64]
training_crop_vox: null
flip_axes: [y, x]
max_shift_vox: [4, 8, 8]
intensity: {max_shift: 0.0, max_scale: 0.0, noise_std: 0.0}
batch_size: 2
max_steps: 1500
validate_every_steps: 500
checkpoint_every_steps: 250
ema_decay: 0.0
postprocess: []
