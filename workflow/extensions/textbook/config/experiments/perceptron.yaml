# Perceptrons, one per class: they only learn from misclassified samples.
network: {name: dense, grid: auto, dense: []}
task: {name: perceptron}
