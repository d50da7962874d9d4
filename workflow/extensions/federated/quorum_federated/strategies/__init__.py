"""Plugins for `train_model.strategy`."""
