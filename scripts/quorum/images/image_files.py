"""Read any image file as an array with geometry, with any number of channels.

Photographs (.png, .jpg, .tif, .gif) are read by Pillow, which detects truncated files; volumes
(.nii, .nii.gz, .nrrd, .mha, .mhd) by `volume_files`; single DICOM pictures, such as X-rays, under
any name by `dicom_pixels`. For DICOM series, see `scans`.
"""

import contextlib
from pathlib import Path

import numpy as np
import SimpleITK as sitk
from PIL import Image

from quorum.core.errors import reading
from quorum.images.dicom_pixels import read_picture, read_picture_header
from quorum.images.geometry import Geometry
from quorum.images.limits import FETCH_AGAIN, BadFile, unreadable
from quorum.images.volume_files import SUFFIXES as VOLUME_SUFFIXES
from quorum.images.volume_files import check_size, describe, open_volume, read_voxels

PHOTOGRAPH_SUFFIXES = (".png", ".jpg", ".jpeg", ".tif", ".tiff", ".gif")
SUFFIXES = (*PHOTOGRAPH_SUFFIXES, *VOLUME_SUFFIXES)
EXPECTED = f"a complete image file ({', '.join(SUFFIXES)}, or DICOM)"
# Pillow modes that can be used directly; others are converted as listed.
PLAIN_MODES = {"L", "RGB", "I", "F", "I;16", "I;16L", "I;16B", "I;16N"}
OTHER_MODES = {"1": "L", "LA": "L", "P": "RGB", "PA": "RGB", "RGBA": "RGB", "CMYK": "RGB"}


def read_image(path) -> tuple[np.ndarray, Geometry]:
    """Return a file's values (channel, z, y, x) and their geometry; 2D images have z = 1.

    Values keep their type. Palettes become colours, transparency is dropped, pages of a TIFF file
    become slices, and the fourth axis of a NIfTI file becomes channels. Photographs have a spacing
    of 1. The geometry is as stored, in LPS. An unusable or too large file raises an InputError.
    """
    path = Path(path)
    with reading(f"the image {path}", EXPECTED, FETCH_AGAIN, BadFile):
        if path.name.lower().endswith(VOLUME_SUFFIXES):
            return read_voxels(path)
        if not path.name.lower().endswith(PHOTOGRAPH_SUFFIXES):
            return read_picture(path)
        with open_photograph(path) as (image, geometry):
            pages = [read_page(image, number) for number in range(geometry.shape[0])]
            return np.stack(pages, axis=1), geometry


def read_header(path) -> tuple[int, Geometry]:
    """Return a file's number of channels and its geometry, without reading its values."""
    path = Path(path)
    with reading(f"the image {path}", EXPECTED, FETCH_AGAIN, BadFile):
        if path.name.lower().endswith(VOLUME_SUFFIXES):
            return describe(open_volume(path))
        if not path.name.lower().endswith(PHOTOGRAPH_SUFFIXES):
            header, geometry = read_picture_header(path)
            return header.samples_per_pixel, geometry
        with open_photograph(path) as (image, geometry):
            return Image.getmodebands(OTHER_MODES.get(image.mode, image.mode)), geometry


@contextlib.contextmanager
def open_photograph(path: Path):
    """Yield an open .png, .jpg, .tif or .gif file and its geometry; raises BadFile."""
    formats = ("PNG", "JPEG", "TIFF", "GIF")
    with unreadable(Image.DecompressionBombError), Image.open(path, formats=formats) as image:
        shape = image.n_frames if image.format == "TIFF" else 1, image.height, image.width
        check_size((*shape, len(image.getbands())))
        yield image, Geometry.regular(shape, (1, 1, 1))


def read_page(image: Image.Image, number: int) -> np.ndarray:
    """Return one page of an open file as (channel, y, x)."""
    image.seek(number)
    if image.mode == "RGB" and ";16" in str(image.tile[0].args):  # Pillow would drop half the bits
        raise BadFile("16-bit colour", "8 bits per channel expected")
    if image.mode not in PLAIN_MODES | set(OTHER_MODES):
        raise BadFile("unknown colours", f"Pillow's mode {image.mode}")
    page = np.array(image.convert(OTHER_MODES.get(image.mode, image.mode)))
    page = page.astype(page.dtype.newbyteorder("="), copy=False)
    return np.moveaxis(page, -1, 0) if page.ndim == 3 else page[None]


def as_itk(array, geometry: Geometry) -> sitk.Image:
    """Return an array (z, y, x) as an image of SimpleITK."""
    image = sitk.GetImageFromArray(array.astype(np.uint8) if array.dtype == bool else array)
    image.SetSpacing(geometry.spacing_mm[::-1])
    image.SetOrigin(geometry.index_to_lps((0, 0, 0)))
    image.SetDirection(geometry.direction.ravel())
    return image


def write_volume(path, array, geometry: Geometry, note: str = ""):
    """Write an array (z, y, x) with its geometry and a note; NIfTI keeps 79 characters of it."""
    image = as_itk(array, geometry)
    image.SetMetaData("ITK_FileNotes", note[:79])
    sitk.WriteImage(image, str(path), useCompression=True)
