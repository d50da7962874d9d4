"""The endings of image files' names. Unlike the modules that read them, this imports nothing."""

NIFTI_SUFFIXES = (".nii.gz", ".nii")
NRRD_SUFFIXES = (".nrrd", ".nhdr")
SLICER_SUFFIX = ".seg.nrrd"
TEXT_HEADER_SUFFIXES = (".mhd", ".mha", *NRRD_SUFFIXES)
VOLUME_SUFFIXES = (*NIFTI_SUFFIXES, *TEXT_HEADER_SUFFIXES)
TIFF_SUFFIXES = (".tif", ".tiff", ".btf", ".svs")
RASTER_SUFFIXES = (".png", ".jpg", ".jpeg", *TIFF_SUFFIXES, ".gif", ".bmp", ".pgm", ".ppm")
LOSSY_SUFFIXES = (".jpg", ".jpeg")
IMAGE_SUFFIXES = (*RASTER_SUFFIXES, *VOLUME_SUFFIXES)
