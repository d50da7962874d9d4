# Segmentation learned at three manufacturers' scanners in turn: the weights travel, the images stay.
training_samples: {site: [GE, Siemens, Philips]}
strategy: {name: federated, rounds: 100, in_turn: true}
# Its steps are worth less than those on all samples together.
max_steps: 2100
validate_every_steps: 2100
has_validation_fold: false
