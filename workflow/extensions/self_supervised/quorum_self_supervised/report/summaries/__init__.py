"""Its main results, one per module."""
