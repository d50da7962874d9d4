# Thin structures: a U-Net that keeps the images' resolution, while strided_unet begins with half of it.
network: {name: maxpool_unet}
optimizer: {learning_rate: 0.01}
# Train on small random crops, validate on the whole image (its sides are multiples of 16).
crop_vox: [1, 480, 496]
training_crop_vox: [1, 192, 192]
max_shift_vox: [0, 144, 152]
