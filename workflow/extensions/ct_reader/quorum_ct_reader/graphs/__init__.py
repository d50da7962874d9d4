"""The graph of the tasks that only the CT reader applies. This needs PyTorch."""
