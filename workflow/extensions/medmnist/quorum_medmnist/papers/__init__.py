"""What reproduces the papers."""
