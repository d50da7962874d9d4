# Segmentation learned from the scanners of three manufacturers, by cyclical weight transfer.
training_samples: {site: [GE, Siemens, Philips]}
strategy: {name: federated, rounds: 100, in_turn: true}
# It needs more steps than training on the pooled samples.
max_steps: 2100
validate_every_steps: 2100
has_validation_fold: false
