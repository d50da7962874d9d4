"""The extension lidc_papers; see its README."""
