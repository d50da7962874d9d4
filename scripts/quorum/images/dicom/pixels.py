"""Read the HU values of selected slices, and find padding pixels."""

import functools
import hashlib
import itertools
import math
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from pathlib import Path
from typing import Any, Protocol

import numpy as np
import pandas as pd
import scipy  # Loads its parts on first use.
from numpy.typing import NDArray
from pydicom.pixels.decoders.base import get_decoder
from pydicom.pixels.utils import iter_pixels
from pydicom.uid import DeflatedExplicitVRLittleEndian, ExplicitVRBigEndian

from quorum.core.arrays import Array, BoolArray
from quorum.core.errors import InputError, reading
from quorum.images.dicom.files import (
    SliceHeader,
    StoredPixels,
    locate_pixels,
    read_dicom,
)
from quorum.images.geometry import Range
from quorum.images.limits import FETCH_AGAIN, BadFile
from quorum.images.padding import OUTSIDE_HU, PADDING_BELOW_HU, whole_hu
from quorum.images.parse_errors import unreadable

# An interpolated pixel is measured if all of it is, but for rounding.
MIN_MEASURED_SHARE = 1 - 1e-3


class _SliceRow(Protocol):
    """The columns of the table `series_slices` that reading a slice takes."""

    path: str
    frame_index: int | None
    num_rows: int
    num_columns: int
    slope: float
    intercept: float
    padding_value: int | None
    padding_limit: int | None


def read_slices_hu(
    slices: pd.DataFrame, *, row_range: Range, column_range: Range, root: str | Path = ""
) -> tuple[NDArray[np.float32], BoolArray]:
    """Read a box of a DICOM series. Each slice has its own slope and intercept.

    Args:
        slices: Rows of the table `series_slices` from one series, in the desired order. Only their
            files are opened.
        row_range: Within the slices.
        column_range: Within the slices.
        root: The folder that their paths are relative to.

    Returns:
        The values (z, y, x) [HU], and where they are padding. There, the scanner measured nothing:
        the declared value or range, and in CT everything below `PADDING_BELOW_HU`.

    Raises:
        InputError: If a file is damaged, or has changed since it was checked.
    """
    first_row, stop_row = row_range
    first_column, stop_column = column_range
    box = np.s_[first_row:stop_row, first_column:stop_column]
    hu = np.empty((len(slices), stop_row - first_row, stop_column - first_column), np.float32)
    is_padding = np.zeros(hu.shape, bool)
    for index, (row, stored, is_declared_padding) in enumerate(_read_planes(slices, root)):
        exceeds_slice = stop_row > row.num_rows or stop_column > row.num_columns
        if min(first_row, first_column) < 0 or exceeds_slice:
            raise ValueError(
                f"read_slices_hu was asked for the rows {row_range} and columns {column_range}, "
                f"which reach outside the image {row.path}"
            )
        hu[index] = stored[box] * np.float64(row.slope) + row.intercept
        is_padding[index] = is_declared_padding[box]
    is_ct = "modality" not in slices or slices["modality"].isin(["CT"]).all()
    if is_ct:
        is_padding |= hu < PADDING_BELOW_HU
    return hu, is_padding


def read_upright_hu(
    slices: pd.DataFrame, *, first_px: Sequence[int], shape: Sequence[int], root: str | Path = ""
) -> tuple[NDArray[np.float32], BoolArray]:
    """Read a box of a tilted series like `read_slices_hu`, each slice shifted to its place.

    Args:
        slices: As for `read_slices_hu`. They are shifted by `shift_px`, with linear interpolation.
        first_px: The box's first row and column, as pixels of the series' first slice.
        shape: Its numbers of rows and columns. What lies outside a slice is padding.
        root: The folder that the slices' paths are relative to.

    Returns:
        The values (z, y, x) [HU], and where they are padding.
    """
    first = slices.iloc[0]
    hu, is_padding = read_slices_hu(
        slices,
        row_range=(0, int(first["num_rows"])),
        column_range=(0, int(first["num_columns"])),
        root=root,
    )
    upright_hu = np.empty((len(slices), *shape), np.float32)
    is_outside = np.empty(upright_hu.shape, bool)
    for index, shift_px in enumerate(slices["shift_px"]):
        upright_hu[index], is_outside[index] = shift_slice(
            hu[index], is_padding[index], np.subtract(first_px, shift_px), shape
        )
    return upright_hu, is_outside


def shift_slice(
    hu: Array, is_padding: BoolArray, first_px: Array, shape: Sequence[int]
) -> tuple[NDArray[np.float32], BoolArray]:
    """Return a box of a slice that may start between its pixels, interpolated linearly.

    Args:
        hu: The slice, (y, x).
        is_padding: Where it is padding.
        first_px: The row and the column at which the box starts.
        shape: The box's numbers of rows and columns.

    Returns:
        The values (y, x), and where they touch padding or lie outside the slice.
    """
    shift = functools.partial(
        scipy.ndimage.affine_transform,
        matrix=(1, 1),
        offset=first_px,
        output_shape=tuple(shape),
        output=np.float32,
        order=1,
    )
    measured_share = shift((~is_padding).astype(np.float32), mode="grid-constant")
    return shift(hu, mode="nearest"), measured_share < MIN_MEASURED_SHARE


def read_whole_slices(slices: Sequence[SliceHeader]) -> NDArray[np.int16]:
    """Read CT slices of one size, rounded to HU: (slices, y, x). Padding is `OUTSIDE_HU`.

    Args:
        slices: Their headers. Each `path` is opened as it is, not relative to a root folder.
            Without a rescale, the stored values are taken for HU.

    Raises:
        InputError: If a file is damaged.
    """
    volume_hu = np.empty((len(slices), *slices[0].shape), np.int16)
    for index, (header, stored, is_padding) in enumerate(_read_stored(slices)):
        slope = header.slope if math.isfinite(header.slope) and header.slope else 1.0
        intercept = header.intercept if math.isfinite(header.intercept) else 0.0
        if _shifts_within_int16(stored, slope, intercept):
            volume_hu[index] = whole_hu(stored.astype(np.int16, copy=False) + np.int16(intercept))
        else:
            volume_hu[index] = whole_hu(stored * np.float32(slope) + np.float32(intercept))
        volume_hu[index][is_padding] = OUTSIDE_HU
    return volume_hu


def pixel_digest(header: SliceHeader, path: Path) -> bytes:
    """Return a digest of a grey slice's values, however its file at `path` encodes them.

    Raises:
        BadFile: If they can't be decoded.
    """
    try:
        ((_, stored, _),) = _read_stored([replace(header, path=str(path))])
    except InputError as error:
        raise BadFile("unreadable", error.what) from error
    values = stored.astype(np.float32)
    if header.has_rescale:
        values = values * header.slope + header.intercept
    return hashlib.sha256(values.tobytes()).digest()


def missing_decoder(transfer_syntax: str) -> str | None:
    """Return why a transfer syntax can't be decoded and how to fix it; None if it can."""
    try:
        decoder = get_decoder(transfer_syntax)
    except NotImplementedError:
        return "pydicom can't decode it; convert the files, for example with gdcmconv --raw"
    if decoder.is_available:
        return None
    return f"install one of its decoders: {'; '.join(decoder.missing_dependencies)}"


def local_path(root: str | Path, path: str) -> Path:
    """Return the file that a table's `path` refers to.

    Raises:
        InputError: If there is a root, and the path leads out of it.
    """
    if str(root) and (Path(path).is_absolute() or ".." in Path(path).parts):
        raise InputError(
            f"Quorum's list of the image files that it found contains the path {path!r}, which "
            "leads outside the folder of your images",
            f"a path inside {root}",
            "add --forcerun find_images to your training command, which writes that list again",
        )
    return Path(root, path)


def find_padding(stored: Array, value: int | None, range_limit: int | None) -> BoolArray:
    """Return where stored values are the declared padding value, or in the declared range."""
    if value is None or pd.isna(value):
        return np.zeros(stored.shape, bool)
    if range_limit is None or pd.isna(range_limit):
        range_limit = value
    low, high = sorted((int(value), int(range_limit)))
    return (stored >= low) & (stored <= high)


def drop_unused_bits(stored: Array, bits_stored: int) -> Array:
    """Return only the BitsStored bits; old scanners keep overlays in the bits above."""
    num_unused = stored.dtype.itemsize * 8 - bits_stored
    if num_unused <= 0:
        return stored
    # Unlike a bit mask, shifting up and back keeps the sign of signed values.
    return (stored << num_unused) >> num_unused


def _shifts_within_int16(stored: Array, slope: float, intercept: float) -> bool:
    """Return whether a rescale can be done in 16 bits, as for most CTs. That halves its time."""
    largest = max(-int(stored.min()), int(stored.max())) + abs(intercept)
    return slope == 1 and intercept.is_integer() and largest <= np.iinfo(np.int16).max


def _read_planes(
    slices: pd.DataFrame, root: str | Path
) -> Iterator[tuple[_SliceRow, Array, BoolArray]]:
    """Yield each slice's row, its stored values (y, x), and where these are declared padding."""
    for name, rows in itertools.groupby(slices.itertuples(index=False), key=lambda row: row.path):
        path = local_path(root, name)
        with _reading_pixels(path):
            yield from _read_file(path, locate_pixels(path), list(rows))


def _read_stored(slices: Sequence[SliceHeader]) -> Iterator[tuple[SliceHeader, Array, BoolArray]]:
    """Yield each slice's header, its stored values (y, x), and where these are declared padding."""
    for path, group in itertools.groupby(slices, key=lambda header: header.path):
        headers = list(group)
        with _reading_pixels(path):
            yield from _read_file(Path(path), headers[0].stored_pixels, headers)


def _reading_pixels(path: str | Path) -> AbstractContextManager[None]:
    """Return a block in which a BadFile becomes an InputError that names the file."""
    return reading(f"the pixels of {path}", "a complete DICOM file", FETCH_AGAIN, BadFile)


def _read_file[SliceT: (_SliceRow, SliceHeader)](
    path: Path, pixels: StoredPixels, rows: list[SliceT]
) -> Iterator[tuple[SliceT, Array, BoolArray]]:
    """Yield slices of a file: the row, its stored values, and which are padding; raises BadFile."""
    shape = (rows[0].num_rows, rows[0].num_columns)
    tiles_per_side = pixels.shape[0] // shape[0] if pixels.is_mosaic else 1
    if pixels.shape != (tiles_per_side * shape[0], tiles_per_side * shape[1]):
        raise BadFile("changed", f"now {pixels.shape[0]} x {pixels.shape[1]} pixels")
    if pd.isna(rows[0].frame_index) and pixels.num_frames > 1:
        raise BadFile("changed", f"now {pixels.num_frames} frames")
    frame_indices: list[Any] = [row.frame_index for row in rows]
    indices = [0 if pd.isna(index) else int(index) for index in frame_indices]
    with unreadable():
        if pixels.is_mosaic:
            frames = _decode_tiles(path, pixels, shape, indices)
        else:
            frames = _decode(path, pixels, indices)
        for row, frame in zip(rows, frames, strict=True):
            stored = drop_unused_bits(frame.reshape(shape), pixels.bits_stored)
            yield row, stored, find_padding(stored, row.padding_value, row.padding_limit)


def _decode_tiles(
    path: Path, pixels: StoredPixels, shape: tuple[int, int], indices: list[int]
) -> Iterator[Array]:
    """Yield some slices of a mosaic, in which they lie side by side, row after row."""
    (mosaic,) = _decode(path, pixels, [0])
    per_side = pixels.shape[0] // shape[0]
    tiles = mosaic.reshape(per_side, shape[0], per_side, shape[1])
    for index in indices:
        yield tiles[index // per_side, :, index % per_side]


def _decode(path: Path, pixels: StoredPixels, indices: list[int]) -> Iterator[Array]:
    """Yield some frames of a grey file. An index may occur several times."""
    # A deflated file can't be read frame by frame, and big-endian pixels depend on their VR.
    if pixels.transfer_syntax in (DeflatedExplicitVRLittleEndian, ExplicitVRBigEndian):
        yield from iter_pixels(read_dicom(path), indices=indices, raw=True)
        return
    # `iter_pixels` would parse the header again, which takes longer than reading the pixels.
    num_rows, num_columns = pixels.shape
    with open(path, "rb") as stream:
        stream.seek(pixels.offset)
        frames = get_decoder(pixels.transfer_syntax).iter_array(
            stream,
            indices=indices,
            raw=True,
            rows=num_rows,
            columns=num_columns,
            number_of_frames=pixels.num_frames,
            samples_per_pixel=pixels.samples_per_pixel,
            photometric_interpretation=pixels.photometric,
            bits_allocated=pixels.bits_allocated,
            bits_stored=pixels.bits_stored,
            pixel_representation=int(pixels.is_signed),
            pixel_keyword=pixels.keyword,
        )
        for frame, _ in frames:
            yield frame
