# A recurrent network that predicts a nodule's next slice, probed with some of the ratings.
network: {name: recurrent}
task: {name: rating_features}
max_steps: 600
