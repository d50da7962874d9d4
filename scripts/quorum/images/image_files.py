"""Read any image file as an array with geometry, with any number of channels.

Raster images (PNG, JPEG, TIFF, ...) are read by Pillow, which detects truncated files; volumes
(NIfTI, NRRD, MetaImage) by `volume_files`; 2D DICOM images and loops, such as X-rays, under
any name by `dicom.images_2d`. For DICOM series, see `scans`.
"""

import contextlib
import errno
import io
import re
import struct
import warnings
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO

import numpy as np
from isal.igzip import IGzipFile
from PIL import ExifTags, Image, ImageFile, ImageMode, ImageOps, PngImagePlugin

from quorum.core.arrays import Array, strips
from quorum.core.errors import InputError
from quorum.images import tiff_files, volume_files
from quorum.images.dicom.images_2d import read_header_2d, read_image_2d
from quorum.images.geometry import Geometry
from quorum.images.itk import import_itk
from quorum.images.lengths import UNKNOWN_STEPS, Steps, length_mm
from quorum.images.limits import (
    FETCH_AGAIN,
    MAKE_SMALLER,
    MAX_VALUES,
    TOO_LARGE,
    BadFile,
    check_size,
    too_large,
)
from quorum.images.nifti_forms import FORM_FIELDS, RAS_TO_LPS
from quorum.images.parse_errors import unreadable
from quorum.images.suffixes import IMAGE_SUFFIXES, RASTER_SUFFIXES, TIFF_SUFFIXES, VOLUME_SUFFIXES
from quorum.images.volume_files import ImageHeader

if TYPE_CHECKING:
    import SimpleITK

_EXPECTED = f"a complete image file ({', '.join(IMAGE_SUFFIXES)}, or DICOM)"
_RASTER_FORMATS = ("PNG", "JPEG", "TIFF", "GIF", "BMP", "PPM")
# Pillow's modes that are used as they are, and those that are converted.
_PLAIN_MODES = {"L", "RGB", "I", "F", "I;16", "I;16L", "I;16B", "I;16N"}
_CONVERTED_MODES = {"1": "L", "LA": "L", "P": "RGB", "PA": "RGB", "RGBA": "RGB", "CMYK": "RGB"}
_ORIENTATION = ExifTags.Base.Orientation
_SIDEWAYS = (5, 6, 7, 8)
# The chunks that can hold an orientation: as EXIF, or as XMP in a text.
_PNG_METADATA = (b"eXIf", b"tEXt", b"zTXt", b"iTXt")
# The key of a text with the size along y and x. PNG's own chunks for it can't be trusted: most
# programs write a screen's resolution into pHYs, and ITK writes mm into sCAL, but calls them m.
_PNG_PIXEL_SIZE = "Pixel size in mm (height, width)"
_PNG_NOTE = "Description"
_PNG_SIGNATURE_BYTES = 8
_PNG_CHECKSUM_BYTES = 4
# The field `descrip` of a NIfTI header.
_MAX_NOTE_LENGTH = 79
_GZIP_LEVEL = 2

# Pillow warns above its limit, and refuses twice as many pixels. That is to be `MAX_VALUES`.
Image.MAX_IMAGE_PIXELS = MAX_VALUES // 2
warnings.filterwarnings("ignore", category=Image.DecompressionBombWarning)


def read_image(path: str | Path) -> tuple[Array, Geometry]:
    """Return a file's values (channel, z, y, x) and their geometry; 2D images have z = 1.

    Values keep their type. Palettes become colours, transparency is dropped, pages of a TIFF file
    become slices, and the fourth axis of a NIfTI file becomes channels. Raster images are rotated
    as their EXIF tag says. The geometry is in LPS, and says whether the spacing is known.

    Raises:
        InputError: If the file is unusable or too large.
    """
    path = Path(path)
    with _reading(path):
        if path.name.lower().endswith(VOLUME_SUFFIXES):
            return volume_files.read_voxels(path)
        if tiff_files.is_array(path):
            return tiff_files.read_array(path)
        if path.name.lower().endswith(RASTER_SUFFIXES):
            with _open_raster_image(path) as (image, geometry):
                numbers = tiff_files.page_numbers(path) if geometry.shape[0] > 1 else [0]
                pages = [_read_page(image, number) for number in numbers]
                return np.stack(pages, axis=1) if pages[1:] else pages[0][:, None], geometry
        return read_image_2d(path)


def read_header(path: str | Path) -> ImageHeader:
    """Return what `read_image` would find in a file, without reading its values."""
    path = Path(path)
    with _reading(path):
        if path.name.lower().endswith(VOLUME_SUFFIXES):
            return volume_files.read_any_header(path)
        if tiff_files.is_array(path):
            return tiff_files.read_header(path)
        if path.name.lower().endswith(RASTER_SUFFIXES):
            with _open_raster_image(path) as (image, geometry):
                mode = _CONVERTED_MODES.get(image.mode, image.mode)
                return ImageHeader(Image.getmodebands(mode), geometry)
        frames, geometry = read_header_2d(path)
        return ImageHeader(frames[0].stored_pixels.num_channels, geometry)


def exif_orientation(path: Path) -> int | None:
    """Return the EXIF orientation by which `read_image` turns a raster image, if any."""
    if tiff_files.is_array(path):
        return None
    with _reading(path), _open_raster_image(path) as (image, _):
        return image.getexif().get(_ORIENTATION)


def read_raster_note(path: Path) -> str:
    """Return the note that `write_raster` left in a PNG or TIFF, if any; raises BadFile."""
    if path.name.lower().endswith(TIFF_SUFFIXES):
        return tiff_files.read_description(path)
    if path.suffix.lower() != ".png":
        return ""
    with unreadable(), _within_pillows_limit(), Image.open(path, formats=_RASTER_FORMATS) as image:
        return str(image.info.get(_PNG_NOTE, ""))


def write_volume(
    path: str | Path,
    array: Array,
    geometry: Geometry,
    note: str = "",
    fields: Mapping[str, str] | None = None,
    extension: str = "",
    intercept: int = 0,
) -> None:
    """Write an array (z, y, x) in the format of the path's suffix.

    Args:
        path: The file.
        array: The voxels. For NRRD, a fourth axis holds the layers of a segmentation.
        geometry: Their grid. If it was read from NIfTI, a NIfTI file gets the same qform and sform,
            so that every program shows the two files at the same place.
        note: A description, of which 79 characters are kept.
        fields: Further fields of an NRRD or MetaImage header.
        extension: A text to put behind a NIfTI header.
        intercept: NIfTI stores floats relative to it. ITK reads it in place of NaN.

    Raises:
        OSError: If the file can't be written completely.
    """
    note = note[:_MAX_NOTE_LENGTH]
    if volume_files.is_nifti(Path(path)):
        _write_nifti(Path(path), array, geometry, note, extension, intercept)
    else:
        _write_with_itk(Path(path), array, geometry, {"ITK_FileNotes": note, **(fields or {})})


def write_raster(path: Path, pages: Array, geometry: Geometry, note: str = "") -> None:
    """Write pixels in the format of the path's suffix. TIFF and PNG keep a known spacing.

    Args:
        path: The file.
        pages: (z, y, x) or (z, y, x, RGB). Only a TIFF holds more than one.
        geometry: Their grid.
        note: A description.

    Raises:
        OSError: If the file can't be written completely.
    """
    if not path.name.lower().endswith(TIFF_SUFFIXES):
        (page,) = pages
        write_raster_image(path, Image.fromarray(page), geometry, note)
        return
    content = io.BytesIO()
    tiff_files.write_pages(content, pages, geometry, note)
    path.write_bytes(content.getvalue())


def write_raster_image(
    path: Path, image: Image.Image, geometry: Geometry | None = None, note: str = ""
) -> None:
    """Write a 2D image of Pillow in the format of the path's suffix, as `write_raster` does.

    Raises:
        OSError: If the file can't be written completely. Pillow by itself may not notice.
    """
    texts = PngImagePlugin.PngInfo()
    if note:
        texts.add_text(_PNG_NOTE, note)
    if geometry and geometry.has_spacing:
        texts.add_text(_PNG_PIXEL_SIZE, " ".join(map(str, geometry.spacing_mm[1:])))
    content = io.BytesIO()
    image.save(content, Image.registered_extensions()[path.suffix.lower()], pnginfo=texts)
    path.write_bytes(content.getvalue())


def as_itk(array: Array, geometry: Geometry) -> SimpleITK.Image:
    """Return an array (z, y, x) as an image of SimpleITK."""
    image = import_itk().GetImageFromArray(array.astype(np.uint8) if array.dtype == bool else array)
    image.SetSpacing(geometry.spacing_mm[::-1])
    image.SetOrigin(geometry.index_to_lps((0, 0, 0)))
    image.SetDirection(geometry.direction.ravel())
    return image


def _write_nifti(
    path: Path, array: Array, geometry: Geometry, note: str, extension: str, intercept: int
) -> None:
    """Write with nibabel. ITK ignores a full disk, and can't keep two different forms."""
    import nibabel

    values = array.view(np.uint8) if array.dtype == bool else array
    stored = values - intercept if intercept else values
    image = nibabel.Nifti1Image(stored.T, affine=None, dtype=values.dtype)
    header = image.header
    if intercept:
        header.set_slope_inter(1, intercept)
    header["descrip"] = note.encode(errors="replace")
    if extension:
        header.extensions.append(nibabel.nifti1.Nifti1Extension("ignore", extension.encode()))
    if geometry.nifti:
        for name in FORM_FIELDS:
            header[name] = geometry.nifti.header[name]
        header["pixdim"][:4] = geometry.nifti.header["pixdim"][:4]
    else:
        affine_ras = np.vstack([RAS_TO_LPS @ geometry.affine, [0, 0, 0, 1]])
        header.set_qform(affine_ras, "scanner")
        header.set_sform(affine_ras, "scanner")
        header.set_xyzt_units("mm")
    with path.open("wb") as file:
        if path.suffix.lower() != ".gz":
            image.to_stream(file)
            return
        # For masks, ISA-L is 20 times as fast as zlib. Without a name and a time in the header,
        # equal content gives equal bytes.
        with IGzipFile("", "wb", _GZIP_LEVEL, file, mtime=0) as compressed:  # type: ignore[no-untyped-call]
            image.to_stream(compressed)


def _write_with_itk(
    path: Path, array: Array, geometry: Geometry, fields: Mapping[str, str]
) -> None:
    """Write a volume and read it back, because ITK doesn't report every failed write."""
    sitk = import_itk()
    image = as_itk(array, geometry)
    for key, value in fields.items():
        image.SetMetaData(key, value)
    failure = OSError(errno.EIO, "the image file wasn't written completely", str(path))
    try:
        sitk.WriteImage(image, str(path), useCompression=True)
        is_complete = sitk.Hash(sitk.ReadImage(str(path))) == sitk.Hash(image)
    except RuntimeError as error:
        raise failure from error
    if not is_complete:
        raise failure
    if path.suffix.lower() == ".nrrd":
        # ITK reads the voxels even if gzip's last bytes, which hold their size, are missing.
        size = sitk.GetArrayViewFromImage(image).nbytes % 2**32
        content = path.read_bytes()
        if not content.endswith(size.to_bytes(4, "little")):
            raise failure
        if image.GetNumberOfComponentsPerPixel() > 1:
            # ITK can only call that axis a vector. Readers of segmentations expect a list.
            path.write_bytes(content.replace(b"\nkinds: vector ", b"\nkinds: list ", 1))


@contextlib.contextmanager
def _reading(path: Path) -> Iterator[None]:
    """Turn a `BadFile` into an `InputError` with the remedy for its reason."""
    try:
        yield
    except BadFile as error:
        what = f"the image {path} can't be read ({error})"
        if error.reason == TOO_LARGE:
            raise InputError(what, "a smaller image", MAKE_SMALLER) from error
        raise InputError(what, _EXPECTED, FETCH_AGAIN) from error


@contextlib.contextmanager
def _within_pillows_limit() -> Iterator[None]:
    try:
        yield
    except Image.DecompressionBombError as error:
        # Only its message has the size.
        num_pixels = int(re.findall(r"\d+", str(error))[0])
        raise too_large(f"{num_pixels:,} pixels") from error


@contextlib.contextmanager
def _open_raster_image(path: Path) -> Iterator[tuple[ImageFile.ImageFile, Geometry]]:
    """Open a raster image of an acceptable size, and yield it with its geometry (pages, y, x)."""
    with (
        unreadable(),
        _within_pillows_limit(),
        # Given a path, Pillow maps the file into memory, which scrambles a rotated TIFF.
        open(path, "rb") as stream,
        Image.open(stream, formats=_RASTER_FORMATS) as image,
    ):
        if image.format in ("GIF", "PNG") and getattr(image, "is_animated", False):
            raise BadFile("several time points", "it is an animation; split it into its frames")
        is_tiff = image.format == "TIFF"
        # A JPEG's further frames are previews.
        num_pages = len(tiff_files.page_numbers(path)) if is_tiff else 1
        shape = (num_pages, image.height, image.width)
        check_size((*shape[::-1], len(image.getbands())))
        # Pillow would read 16-bit colour as 8 bits. Only its decoder's mode shows the true depth.
        if image.mode == "RGB" and ";16" in str(image.tile[0].args):
            raise BadFile(
                "16-bit colour",
                "only 8 bits per channel can be read from this format; save it as TIFF",
            )
        z_mm, y_mm, x_mm = tiff_files.read_spacing(path) if is_tiff else _png_spacing(image)
        if _orientation(image, stream) in _SIDEWAYS:
            y_mm, x_mm = x_mm, y_mm
            # Pillow rotates a TIFF by itself.
            shape = shape if is_tiff else (num_pages, image.width, image.height)
        yield image, Geometry.regular(shape, (z_mm, y_mm, x_mm))


def _png_spacing(image: ImageFile.ImageFile) -> Steps:
    """Return the pixel size that `write_raster_image` noted in a file, if it did."""
    if _PNG_PIXEL_SIZE not in image.info:
        return UNKNOWN_STEPS
    y_mm, x_mm = (length_mm(float(text), "mm") for text in image.info[_PNG_PIXEL_SIZE].split())
    return (None, y_mm, x_mm)


def _orientation(image: ImageFile.ImageFile, stream: BinaryIO) -> int | None:
    """Return an open image's EXIF orientation. Pillow would decode a PNG to see what follows it."""
    if image.format == "PNG":
        stream.seek(_PNG_SIGNATURE_BYTES)
        chunks = PngImagePlugin.PngStream(stream)
        # If the file is cut off, decoding it says so.
        with contextlib.suppress(struct.error, SyntaxError):
            while (chunk := chunks.read())[0] != b"IEND":
                kind, start, length = chunk
                if kind in _PNG_METADATA:
                    chunks.call(*chunk)
                stream.seek(start + length + _PNG_CHECKSUM_BYTES)
        image.info |= chunks.im_info
    return Image.Image.getexif(image).get(_ORIENTATION)


def _read_page(image: ImageFile.ImageFile, page: int) -> Array:
    """Return one page of an open file as (channel, y, x)."""
    image.seek(page)
    if image.mode not in _PLAIN_MODES and image.mode not in _CONVERTED_MODES:
        raise BadFile("unknown colours", f"Pillow's mode {image.mode}")
    ImageOps.exif_transpose(image, in_place=True)
    mode = ImageMode.getmode(_CONVERTED_MODES.get(image.mode, image.mode))
    # With contiguous channels, all that is computed across channels is many times faster.
    shape = (len(mode.bands), image.height, image.width)
    channels = np.empty(shape, np.dtype(mode.typestr).newbyteorder("="))
    top = 0
    for strip in strips(channels):
        bottom = top + strip.shape[1]
        values = np.asarray(image.crop((0, top, image.width, bottom)).convert(mode.mode))
        strip[:] = np.moveaxis(np.atleast_3d(values), -1, 0)
        top = bottom
    return channels
