"""Open exported or trained models of any kind, and apply them to new images."""
