"""Baselines to compare networks with: simple rules, and nnU-Net."""
