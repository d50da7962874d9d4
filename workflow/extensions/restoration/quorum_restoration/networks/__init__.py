"""Plugins for `train_model.network`."""
