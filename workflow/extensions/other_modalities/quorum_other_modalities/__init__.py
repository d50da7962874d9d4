"""The extension other_modalities; see its README."""
