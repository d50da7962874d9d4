# A stacked autoencoder: layer by layer, then together.
network: {name: autoencoder, grid: auto, dense: [100, 50]}
task: {name: features}
