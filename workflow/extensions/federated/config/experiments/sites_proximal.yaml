# Segmentation learned from the scanners of three manufacturers apart, held together by FedProx.
training_samples: {site: [GE, Siemens, Philips]}
strategy: {name: federated, rounds: 40, proximal: 0.01}
# Its steps are worth less than those on all samples together.
max_steps: 2500
validate_every_steps: 2500
has_validation_fold: false
