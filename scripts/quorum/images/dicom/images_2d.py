"""Read DICOM images that are no volumes: X-rays, ultrasound images and loops, and lone slices."""

import re
from pathlib import Path

import numpy as np
from numpy.typing import NDArray
from pydicom.dataset import Dataset
from pydicom.pixels.processing import apply_color_lut, apply_modality_lut
from pydicom.pixels.utils import pixel_array
from pydicom.uid import UID

from quorum.core.arrays import Array
from quorum.images.dicom.files import SliceHeader, read_dicom
from quorum.images.dicom.image_kinds import is_cross_section
from quorum.images.dicom.pixels import drop_unused_bits, find_padding, missing_decoder
from quorum.images.dicom.search import read_frames
from quorum.images.geometry import Geometry
from quorum.images.lengths import unless_placeholder
from quorum.images.limits import BadFile, check_size
from quorum.images.parse_errors import unreadable

_FRAME_PATH = re.compile(r"(.*)#frame=([1-9]\d{0,5})", re.DOTALL)


def frame_path(path: str, frame_index: int) -> str:
    """Return what stands for one frame of a file wherever an image's path does."""
    return f"{path}#frame={frame_index + 1}"


def split_frame_path(path: str) -> tuple[str, int | None]:
    """Undo `frame_path`. The index is None for a whole file."""
    match = _FRAME_PATH.fullmatch(path)
    return (match[1], int(match[2]) - 1) if match else (path, None)


def read_image_2d(path: Path) -> tuple[Array, Geometry]:
    """Return the pixels (channel, frame, y, x) and the geometry of a file or a `frame_path`.

    Higher values are always brighter: MONOCHROME1 is inverted. Padding is nan. A palette and YBR
    give RGB.

    Raises:
        BadFile: If it is damaged, or is a volume.
    """
    frames, geometry = read_header_2d(path)
    pixels = frames[0].stored_pixels
    check_size((*geometry.shape, pixels.num_channels))
    if detail := missing_decoder(pixels.transfer_syntax):
        raise BadFile(f"no decoder for the transfer syntax {pixels.transfer_syntax}", detail)
    file, index = split_frame_path(str(path))
    with unreadable():
        dataset = read_dicom(file)
        stored = _decode(dataset, frames, index)
        stored = stored.astype(stored.dtype.newbyteorder("="), copy=False)
        if pixels.has_palette:
            stored = _palette_colours(stored, dataset)
        if pixels.num_channels > 1:
            return np.ascontiguousarray(np.moveaxis(stored, -1, 0)), geometry
        return _grey_values(stored, frames[0], dataset)[None], geometry


def read_header_2d(path: Path) -> tuple[list[SliceHeader], Geometry]:
    """Return the frames and the geometry of a file or a `frame_path`, without decoding pixels.

    The distance between a loop's frames is unknown, and so is a pixel size that the header lacks.

    Raises:
        BadFile: If it is damaged, or is a volume.
    """
    file, index = split_frame_path(str(path))
    frames = read_frames(Path(file).parent, Path(file).name)
    if index is not None:
        if index >= len(frames):
            raise BadFile("changed", f"it now has only {len(frames)} frames")
        frames = [frames[index]]
    if len(frames) > 1 and is_cross_section(frames[0]):
        raise BadFile(
            "several frames", f"the file has {len(frames)} slices, but a 2D image should have one"
        )
    spacing_mm = np.nan_to_num(frames[0].pixel_spacing_mm, nan=1.0)
    z_mm, y_mm, x_mm = unless_placeholder((1.0, *spacing_mm))
    steps_mm = (None if len(frames) > 1 else z_mm, y_mm, x_mm)
    return frames, Geometry.regular((len(frames), *frames[0].shape), steps_mm)


def _decode(dataset: Dataset, frames: list[SliceHeader], index: int | None) -> Array:
    """Return all frames, or the one with an index: (frame, y, x), with RGB as a fourth axis."""
    pixels = frames[0].stored_pixels
    is_grey = pixels.samples_per_pixel == 1
    shape = (-1, *pixels.shape) if is_grey else (-1, *pixels.shape, pixels.samples_per_pixel)
    # pydicom can't find a single frame among uncompressed pixels that share their colours.
    is_packed = (
        pixels.photometric.endswith("_422") and not UID(pixels.transfer_syntax).is_compressed
    )
    stored = pixel_array(dataset, index=None if is_packed else index, raw=is_grey).reshape(shape)
    first = (index or 0) if is_packed else 0
    return stored[first : first + len(frames)]


def _grey_values(stored: Array, header: SliceHeader, dataset: Dataset) -> Array:
    values = drop_unused_bits(stored, header.stored_pixels.bits_stored)
    is_padding = find_padding(values, header.padding_value, header.padding_limit)
    if dataset.get("ModalityLUTSequence"):
        values = apply_modality_lut(values, dataset)
    elif header.has_rescale and (header.slope, header.intercept) != (1, 0):
        values = (values * header.slope + header.intercept).astype(np.float32)
    if header.stored_pixels.photometric == "MONOCHROME1":
        # NumPy needs `initial` for the case that all pixels are padding.
        highest_measured = values.max(where=~is_padding, initial=values.min())
        values = highest_measured - values
    if is_padding.any():
        values = np.where(is_padding, np.nan, values).astype(np.float32)
    return values


def _palette_colours(indices: Array, dataset: Dataset) -> NDArray[np.uint8]:
    """Return the colours (.., RGB) of a palette's indices, in 8 bits like other colour images."""
    colours = apply_color_lut(indices, dataset)[..., :3]
    # Some scanners store 8-bit colours in the low bytes of a 16-bit palette.
    has_high_bytes = colours.max() > np.iinfo(np.uint8).max
    return (colours >> 8 if has_high_bytes else colours).astype(np.uint8)
