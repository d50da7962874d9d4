"""The extension architecture_search; see its README."""
