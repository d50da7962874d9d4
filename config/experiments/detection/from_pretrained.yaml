# Nodules in whole scans that were corrected in the browser, starting from the pretrained model.
network: {name: compact_unet, channels: [16, 32, 48], strides: null}
start_from: {weights: pretrained}
crop_vox: [40, 48, 48]
intensity_window: [-1000.0, 400.0]
flip_axes: [z, y, x]
target: majority
batch_size: 4
has_validation_fold: false
# A lower learning rate and weight decay than the network's recipe, to preserve the pretrained weights.
optimizer: {name: muon, learning_rate: 0.003, weight_decay: 0.01}
# Batch normalisation tracks the current weights, not their average.
ema_decay: 0.0
