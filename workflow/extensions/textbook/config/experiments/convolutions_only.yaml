# A small all-convolutional network: strides instead of pooling, an average instead of dense layers.
network: {name: class_map, channels: [16, 32], strides: [2, 2], block: plain, dropout: 0.0}
