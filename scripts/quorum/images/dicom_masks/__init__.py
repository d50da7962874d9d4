"""Masks as DICOM objects: reading and writing SEG and RTSTRUCT files, and reports (SR)."""
