"""Masks, models and pages in the formats of other programs: DICOM, NIfTI, ONNX, MONAI, HTML."""
