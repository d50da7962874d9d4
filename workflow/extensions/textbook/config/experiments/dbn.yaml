# A deep belief network: one restricted Boltzmann machine on another.
network: {name: boltzmann, grid: auto, dense: [500, 250]}
task: {name: features}
optimizer: {learning_rate: 0.03}
