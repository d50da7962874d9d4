"""Plugins for `train_model.task`."""
