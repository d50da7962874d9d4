# A layer of hidden sigmoid units before a softmax: back-propagation and stochastic gradient descent.
network: {name: dense, grid: auto, dense: [30]}
optimizer: {name: sgd, learning_rate: 0.3, momentum: 0.9, weight_decay: 0.0}
