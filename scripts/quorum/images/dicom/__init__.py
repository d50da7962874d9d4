"""DICOM images: reading headers and pixels, and checking which slices form a volume."""
