"""The extension generation; see its README."""
