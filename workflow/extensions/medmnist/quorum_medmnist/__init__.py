"""The extension medmnist; see its README."""
