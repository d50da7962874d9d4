# Sweep: segmentation learned from the scanners of one manufacturer.
sweep: {training_samples.site: [GE, Siemens, Philips]}
