# A small convolutional network with pooling.
network: {name: vgg, channels: [16, 32], num_convolutions: [1, 1], grid: 4, dense: [64], dropout: 0.0}
