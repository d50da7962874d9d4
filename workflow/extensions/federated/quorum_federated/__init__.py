"""The extension federated; see its README."""
