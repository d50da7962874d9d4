# Contrastive learning on nodules, probed with some of the ratings.
network: {name: contrastive}
task: {name: rating_features}
max_steps: 600
seeds: [0, 1, 2]
