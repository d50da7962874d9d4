"""Read any image file as an array with geometry, with any number of channels.

Raster images (PNG, JPEG, TIFF, ...) are read by Pillow, which detects truncated files; volumes
(NIfTI, NRRD, MetaImage) by `volume_files`; single DICOM images, such as X-rays, under
any name by `dicom.pixels`. For DICOM series, see `scans`.
"""

import contextlib
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import SimpleITK as sitk
from PIL import ExifTags, Image, ImageFile, ImageOps

from quorum.core.arrays import Array
from quorum.core.errors import reading
from quorum.images import tiff_files, volume_files
from quorum.images.dicom.pixels import read_header_2d, read_image_2d
from quorum.images.geometry import Geometry
from quorum.images.limits import FETCH_AGAIN, BadFile, unreadable
from quorum.images.suffixes import IMAGE_SUFFIXES, RASTER_SUFFIXES, VOLUME_SUFFIXES
from quorum.images.volume_files import ImageHeader

_EXPECTED = f"a complete image file ({', '.join(IMAGE_SUFFIXES)}, or DICOM)"
_RASTER_FORMATS = ("PNG", "JPEG", "TIFF", "GIF", "BMP", "PPM")
# Pillow's modes that are used as they are, and those that are converted.
_PLAIN_MODES = {"L", "RGB", "I", "F", "I;16", "I;16L", "I;16B", "I;16N"}
_CONVERTED_MODES = {"1": "L", "LA": "L", "P": "RGB", "PA": "RGB", "RGBA": "RGB", "CMYK": "RGB"}
_ORIENTATION = ExifTags.Base.Orientation
_SIDEWAYS = (5, 6, 7, 8)
# The field `descrip` of a NIfTI header.
_MAX_NOTE_LENGTH = 79


def read_image(path: str | Path) -> tuple[Array, Geometry]:
    """Return a file's values (channel, z, y, x) and their geometry; 2D images have z = 1.

    Values keep their type. Palettes become colours, transparency is dropped, pages of a TIFF file
    become slices, and the fourth axis of a NIfTI file becomes channels. Raster images are rotated
    as their EXIF tag says, and have a spacing of 1 unless a TIFF has one. The geometry is in LPS.

    Raises:
        InputError: If the file is unusable or too large.
    """
    path = Path(path)
    with reading(f"the image {path}", _EXPECTED, FETCH_AGAIN, BadFile):
        if path.name.lower().endswith(VOLUME_SUFFIXES):
            return volume_files.read_voxels(path)
        if tiff_files.is_array(path):
            return tiff_files.read_array(path)
        if path.name.lower().endswith(RASTER_SUFFIXES):
            with _open_raster_image(path) as (image, geometry):
                pages = [_read_page(image, page) for page in range(geometry.shape[0])]
                return np.stack(pages, axis=1), geometry
        return read_image_2d(path)


def read_header(path: str | Path) -> ImageHeader:
    """Return what `read_image` would find in a file, without reading its values."""
    path = Path(path)
    with reading(f"the image {path}", _EXPECTED, FETCH_AGAIN, BadFile):
        if path.name.lower().endswith(VOLUME_SUFFIXES):
            return volume_files.read_any_header(path)
        if tiff_files.is_array(path):
            return tiff_files.read_header(path)
        if path.name.lower().endswith(RASTER_SUFFIXES):
            with _open_raster_image(path) as (image, geometry):
                mode = _CONVERTED_MODES.get(image.mode, image.mode)
                return ImageHeader(Image.getmodebands(mode), geometry)
        header, geometry = read_header_2d(path)
        return ImageHeader(header.samples_per_pixel, geometry)


def write_volume(path: str | Path, array: Array, geometry: Geometry, note: str = "") -> None:
    """Write an array (z, y, x) with its geometry and a note; NIfTI keeps 79 characters of it."""
    image = as_itk(array, geometry)
    image.SetMetaData("ITK_FileNotes", note[:_MAX_NOTE_LENGTH])
    sitk.WriteImage(image, str(path), useCompression=True)


def as_itk(array: Array, geometry: Geometry) -> sitk.Image:
    """Return an array (z, y, x) as an image of SimpleITK."""
    image = sitk.GetImageFromArray(array.astype(np.uint8) if array.dtype == bool else array)
    image.SetSpacing(geometry.spacing_mm[::-1])
    image.SetOrigin(geometry.index_to_lps((0, 0, 0)))
    image.SetDirection(geometry.direction.ravel())
    return image


@contextlib.contextmanager
def _open_raster_image(path: Path) -> Iterator[tuple[ImageFile.ImageFile, Geometry]]:
    """Open a raster image of an acceptable size, and yield it with its geometry (pages, y, x)."""
    with (
        unreadable(Image.DecompressionBombError),
        # Given a path, Pillow maps the file into memory, which scrambles a rotated TIFF.
        open(path, "rb") as stream,
        Image.open(stream, formats=_RASTER_FORMATS) as image,
    ):
        # The frames of other formats are an animation.
        num_pages = getattr(image, "n_frames", 1) if image.format == "TIFF" else 1
        shape = (num_pages, image.height, image.width)
        volume_files.check_size((*shape, len(image.getbands())))
        # Pillow would read 16-bit colour as 8 bits. Only its decoder's mode shows the true depth.
        if image.mode == "RGB" and ";16" in str(image.tile[0].args):
            raise BadFile("16-bit colour", "8 bits per channel expected; save it as TIFF")
        # Pillow rotates a TIFF by itself.
        if image.format != "TIFF" and image.getexif().get(_ORIENTATION) in _SIDEWAYS:
            shape = (num_pages, image.width, image.height)
        yield image, Geometry.regular(shape, (1, 1, 1))


def _read_page(image: ImageFile.ImageFile, page: int) -> Array:
    """Return one page of an open file as (channel, y, x)."""
    image.seek(page)
    if image.mode not in _PLAIN_MODES and image.mode not in _CONVERTED_MODES:
        raise BadFile("unknown colours", f"Pillow's mode {image.mode}")
    upright = ImageOps.exif_transpose(image)
    values = np.array(upright.convert(_CONVERTED_MODES.get(image.mode, image.mode)))
    channels = np.moveaxis(np.atleast_3d(values), -1, 0)
    # With contiguous channels, all that is computed across channels is many times faster.
    return np.ascontiguousarray(channels, values.dtype.newbyteorder("="))
