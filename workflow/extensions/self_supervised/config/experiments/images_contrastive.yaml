# Contrastive learning on any images, probed with some of their classes, if they have any.
network: {name: contrastive}
task: {name: features, num_labels: [0.1, 0.25, 0.5, null]}
training_crop_vox: null
max_steps: 600
# Each image is contrasted with the others in its batch.
batch_size: 16
# Batch normalisation tracks the current weights, not their average.
ema_decay: 0.0
