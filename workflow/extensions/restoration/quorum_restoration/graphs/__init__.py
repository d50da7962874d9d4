"""Plugins that run a trained model in PyTorch, and are traced for ONNX."""
