"""Plugins that apply a model to new images, without PyTorch."""
