"""What looks wrong? Start with `checks`."""
