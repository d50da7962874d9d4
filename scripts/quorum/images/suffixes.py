"""The endings of image files' names. Unlike the modules that read them, this imports nothing."""

NIFTI_SUFFIXES = (".nii.gz", ".nii")
NRRD_SUFFIXES = (".nrrd", ".nhdr")
SLICER_SUFFIX = ".seg.nrrd"
TEXT_HEADER_SUFFIXES = (".mhd", ".mha", *NRRD_SUFFIXES)
VOLUME_SUFFIXES = (*NIFTI_SUFFIXES, *TEXT_HEADER_SUFFIXES)
RASTER_SUFFIXES = (".png", ".jpg", ".jpeg", ".tif", ".tiff", ".gif", ".bmp", ".pgm", ".ppm")
LOSSY_SUFFIXES = (".jpg", ".jpeg")
IMAGE_SUFFIXES = (*RASTER_SUFFIXES, *VOLUME_SUFFIXES)
