# An autoencoder with one hidden layer, probed with few labels.
network: {name: autoencoder, grid: auto, dense: [64]}
task: {name: features}
