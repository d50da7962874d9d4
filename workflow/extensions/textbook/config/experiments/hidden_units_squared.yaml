# Hidden and output layers of sigmoid units, trained on the squared error instead of the cross-entropy.
network: {name: dense, grid: auto, dense: [30]}
task: {name: classification, label: class, cost: squared}
optimizer: {name: sgd, learning_rate: 1.5, momentum: 0.9, weight_decay: 0.0}
