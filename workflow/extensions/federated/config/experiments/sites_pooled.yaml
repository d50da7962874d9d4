# Segmentation learned from the scanners of three manufacturers together.
training_samples: {site: [GE, Siemens, Philips]}
