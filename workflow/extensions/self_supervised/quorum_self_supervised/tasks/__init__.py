"""Tasks that train an encoder without labels, and probe its features."""
