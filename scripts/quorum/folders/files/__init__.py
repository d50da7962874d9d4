"""Which file is what? Start with `listing`."""
