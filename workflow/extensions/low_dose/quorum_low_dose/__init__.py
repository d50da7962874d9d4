"""The extension low_dose; see its README."""
