# An autoencoder of nodules: it learns without labels, and is probed with some of the ratings.
network: {name: masked, hidden: 0.0}
task: {name: rating_features}
max_steps: 600
seeds: [0, 1, 2]
