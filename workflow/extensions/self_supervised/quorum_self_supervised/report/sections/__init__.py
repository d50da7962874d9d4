"""Its sections, one per module."""
