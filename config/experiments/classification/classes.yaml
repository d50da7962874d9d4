# The classes of any data set, predicted from the image.
task: {name: classification, label: class}
network: {name: class_map}
training_crop_vox: null
validate_every_steps: 40
schedule: {warmup_steps: 60}
# Batch normalisation tracks the current weights, not their average.
ema_decay: 0.0
