# Segmentation learned from the scanners of three manufacturers, whose images stay apart.
training_samples: {site: [GE, Siemens, Philips]}
strategy: {name: federated, rounds: 40}
has_validation_fold: false
