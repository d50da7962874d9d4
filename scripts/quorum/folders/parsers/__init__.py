"""Parse one file, name or value. Nothing here knows about cases."""
