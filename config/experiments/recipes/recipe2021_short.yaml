# recipe2021, SHORTENED for a CPU to 200 steps of 2 crops. It is far from what its full training gives.
network: {name: strided_unet, channels: [32, 64, 128, 256], strides: [2, 2, 2], num_res_units: 2, norm: instance}
target: majority
crop_vox: [32, 64, 64]
training_crop_vox: null
flip_axes: [y, x]
max_shift_vox: [4, 8, 8]
intensity: {max_shift: 0.0, max_scale: 0.0, noise_std: 0.0}
batch_size: 2
max_steps: 200
ema_decay: 0.0
postprocess: []
