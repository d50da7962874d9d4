# A U-Net on the layers of class_map, which can start from the weights of an encoder.
network: {name: encoder_unet}
