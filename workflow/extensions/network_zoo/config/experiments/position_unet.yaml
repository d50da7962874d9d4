# A U-Net with the crop's position in the chest as an extra input.
inputs: position
network: {name: position_unet}
