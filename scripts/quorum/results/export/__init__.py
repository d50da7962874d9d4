"""Masks and models in the formats of other programs: DICOM, NIfTI, ONNX, MONAI."""
