"""A reading's tables, its report, and DICOM SEG and SR. Start with `folder`."""
