"""Federated and differentially private training, and membership inference."""
