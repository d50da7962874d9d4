# TransFuse-S on polyps for a CPU: one scale, with Quorum's augmentation and a falling learning rate.
network: {name: transfuse}
crop_vox: [1, 224, 224]
batch_size: 16
# 16 epochs of 91 batches.
max_steps: 1456
validate_every_steps: 728
checkpoint_every_steps: 30
# On average, the learning rate is about the paper's 0.0001.
optimizer: {name: adamw, learning_rate: 0.0002, weight_decay: 0, betas: [0.5, 0.999]}
max_gradient_norm: 2
