# The pretrained nine ratings, from what is measured in a mask by the readers or by a model.
task: {name: rating, masks_from: pretrained_segmentation}
network: {name: measured}
crop_vox: [32, 32, 32]
training_crop_vox: null
intensity_window: [-1000.0, 800.0]
flip_axes: []
max_shift_vox: [1, 1, 1]
intensity: {max_shift: 20.0, max_scale: 0.02, noise_std: 0.0}
batch_size: 24
max_steps: 600
optimizer: {learning_rate: 0.01, weight_decay: 0.1}
speed: {precision: fp32, is_channels_last: false}
ema_decay: 0.0
