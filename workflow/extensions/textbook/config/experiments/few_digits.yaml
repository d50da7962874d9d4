# Sweep: a network that sees 100 labels, from scratch and from networks that saw none.
network: {name: dense, grid: auto, dense: [500, 250]}
training_patients: 100
sweep:
  start_from.weights: [null, experiment:autoencoder_sparse, experiment:dbn]
