# Softmax regression: one layer without hidden units.
network: {name: dense, grid: auto, dense: []}
