"""The data set of MedMNIST's images."""
