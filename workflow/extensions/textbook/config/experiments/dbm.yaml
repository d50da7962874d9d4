# A deep Boltzmann machine: pre-trained layer by layer, then as one machine.
network: {name: boltzmann, grid: auto, dense: [100, 100], is_joint: true}
task: {name: features}
optimizer: {learning_rate: 0.03}
