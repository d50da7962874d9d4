"""The extension prototypes; see its README."""
