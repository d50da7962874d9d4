"""What `quorum predict` does with trained models of nodules. This needs PyTorch."""
