# Probabilistic U-Net: a distribution over readers' masks (Kohl 2018).
network: {name: prob_unet}
target: random_reader
losses: {cross_entropy: 1.0}  # the only term of the evidence lower bound
