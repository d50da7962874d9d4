# A restricted Boltzmann machine, trained by contrastive divergence.
network: {name: boltzmann, grid: auto, dense: [100]}
task: {name: features}
