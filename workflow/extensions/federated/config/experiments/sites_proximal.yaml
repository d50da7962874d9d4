# Segmentation learned from the scanners of three manufacturers, federated with FedProx.
training_samples: {site: [GE, Siemens, Philips]}
strategy: {name: federated, rounds: 40, proximal: 0.01}
has_validation_fold: false
