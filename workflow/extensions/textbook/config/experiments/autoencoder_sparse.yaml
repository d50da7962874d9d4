# A stacked autoencoder whose units are seldom active.
network: {name: autoencoder, grid: auto, dense: [500, 250], sparsity: 0.1}
task: {name: features}
