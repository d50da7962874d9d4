"""What reproduces the textbooks."""
