# Segmentation learned from the scanners of three manufacturers, whose images stay apart.
training_samples: {site: [GE, Siemens, Philips]}
strategy: {name: federated, rounds: 40}
# It needs more steps than training on the pooled samples.
max_steps: 2500
validate_every_steps: 2500
has_validation_fold: false
