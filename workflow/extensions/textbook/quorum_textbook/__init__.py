"""The extension textbook; see its README."""
