# A masked autoencoder of nodules, probed with some of the ratings.
network: {name: masked}
task: {name: rating_features}
max_steps: 600
