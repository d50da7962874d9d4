"""Segmenters and classifiers from the literature."""
