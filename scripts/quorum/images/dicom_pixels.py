"""Read the HU values of selected slices, and find padding pixels."""

from functools import partial
from itertools import groupby
from operator import attrgetter
from pathlib import Path

import numpy as np
import pandas as pd
import scipy  # loads its parts on first use
from pydicom.pixels import get_decoder, iter_pixels, pixel_array
from pydicom.uid import DeflatedExplicitVRLittleEndian as DEFLATED

from quorum.core.errors import InputError, reading
from quorum.images.dicom_files import open_header, read_headers, read_dicom
from quorum.images.geometry import Geometry
from quorum.images.limits import FETCH_AGAIN, BadFile, check_bounds, unreadable

SIZE = ("Rows", "Columns", "NumberOfFrames", "BitsAllocated", "BitsStored", "PixelRepresentation")
# ASSUME: below -1500 HU, nothing was measured: air is -1000, noise reaches at most -1300, and
# scanners fill the area outside their circle with -2000 to -3072 without always declaring it
# (LIDC-IDRI-0001 declares -2000 but contains -1024 x 1 - 1024 = -2048 HU)
PADDING_BELOW_HU = -1500.0
SAME_SHARE = 1e-3  # rounding of interpolated shares


def read_slices_hu(slices: pd.DataFrame, *, row_range, column_range, root=""):
    """Return a box of a DICOM series, float32 (z, y, x) [HU], and where it is padding, bool.

    Only the files of `slices` are opened: rows of the table series_slices from one series, in the
    desired order, with paths relative to `root`. `row_range` and `column_range` (start, stop) lie
    within the slices.

    Each slice has its own slope and intercept. Padding is where the scanner measured nothing: the
    declared value or range, and in CT everything below PADDING_BELOW_HU.
    """
    (row0, row1), (column0, column1) = row_range, column_range
    shape, box = (len(slices), row1 - row0, column1 - column0), np.s_[row0:row1, column0:column1]
    hu, is_padding = np.empty(shape, np.float32), np.zeros(shape, bool)
    rows = slices.reset_index(drop=True).itertuples()
    for path, few in groupby(rows, attrgetter("path")):
        entries = list(few)
        num_rows, num_columns = entries[0].num_rows, entries[0].num_columns
        if min(row0, column0) < 0 or row1 > num_rows or column1 > num_columns:
            raise ValueError(f"rows {row_range}, columns {column_range} exceed {path}")
        for entry, stored, is_unused in read_stored(local_path(root, path), entries):
            place = entry.Index
            hu[place] = stored[box] * np.float64(entry.slope) + entry.intercept
            is_padding[place] = is_unused[box]
    if "modality" not in slices or slices["modality"].isin(["CT"]).all():
        is_padding |= hu < PADDING_BELOW_HU
    return hu, is_padding


def read_straight_hu(slices: pd.DataFrame, raster, box, root=""):
    """Do the same as `read_slices_hu` for a tilted series, with each slice shifted to its place.

    `box` is ((start, stop) of rows and columns) on its upright grid, a quorum.images.scans.Raster.
    Source: scipy's linear interpolation.
    """
    whole = [(0, int(slices[name].iloc[0])) for name in ("num_rows", "num_columns")]
    hu, is_padding = read_slices_hu(slices, row_range=whole[0], column_range=whole[1], root=root)
    shape = tuple(stop - start for start, stop in box)
    first = np.add([start for start, _ in box], (raster.row0, raster.column0))
    moved, is_outside, transform = [], [], scipy.ndimage.affine_transform
    for plane, padding, shift in zip(hu, is_padding, slices["shift_px"], strict=True):
        move = partial(transform, matrix=(1, 1), offset=first - shift, output_shape=shape)
        known = move((~padding).astype(np.float32), order=1, mode="grid-constant")
        moved.append(move(plane, order=1, mode="nearest"))
        is_outside.append(known < 1 - SAME_SHARE)
    return np.stack(moved), np.stack(is_outside)


def read_stored(path: Path, entries: list):
    """Yield each entry of one file, with its stored values (y, x) and where these are padding."""
    with (
        reading(f"the pixels of {path}", "a complete DICOM file", FETCH_AGAIN, BadFile),
        open_header(path, SIZE) as (_, header),
    ):
        check_bounds(header)
        if (header.Rows, header.Columns) != (entries[0].num_rows, entries[0].num_columns):
            raise BadFile("changed", f"now {header.Rows} x {header.Columns} pixels")
        # Only a file with a preamble and without deflation can be read frame by frame.
        is_plain = header.preamble and header.file_meta.TransferSyntaxUID != DEFLATED
        frames = None if pd.isna(entries[0].frame_index) else [int(e.frame_index) for e in entries]
        found = iter_pixels(path if is_plain else read_dicom(path), indices=frames, raw=True)
        for entry, stored in zip(entries, found, strict=True):
            if stored.shape != (header.Rows, header.Columns):
                raise ValueError(f"its pixels have the shape {stored.shape}")
            yield entry, drop_unused_bits(stored, header), find_padding(stored, entry)


def read_picture(path: Path) -> tuple[np.ndarray, Geometry]:
    """Return a DICOM file with one picture, such as an X-ray: (channel, 1, y, x), and its geometry.

    More is brighter, also in a file where it is darker (MONOCHROME1). Padding is nan. Raises
    BadFile.
    """
    header, geometry = read_picture_header(path)
    with unreadable():
        data = read_dicom(path)
        stored = pixel_array(data, raw=header.samples_per_pixel == 1)
    if stored.ndim == 3:
        return np.moveaxis(stored, -1, 0)[:, None], geometry
    is_padding, values = find_padding(stored, header), drop_unused_bits(stored, data)
    if (header.slope, header.intercept) != (1, 0):
        values = (values * header.slope + header.intercept).astype(np.float32)
    if header.photometric == "MONOCHROME1":
        values = values.max(where=~is_padding, initial=values.min()) - values
    if is_padding.any():
        values = np.where(is_padding, np.nan, values).astype(np.float32)
    return values[None, None], geometry


def read_picture_header(path: Path) -> tuple:
    """Return SliceHeader and geometry of a file's only picture; its spacing is 1 by default."""
    header, *others = read_headers(path, path.name)
    if others:
        raise BadFile("several pictures", f"{len(others) + 1} frames, one expected")
    spacing = np.nan_to_num(header.pixel_spacing_mm, nan=1.0)
    return header, Geometry.regular((1, header.num_rows, header.num_columns), (1.0, *spacing))


def find_padding(stored: np.ndarray, entry) -> np.ndarray:
    """Return where stored values are the declared padding value or range: bool (y, x)."""
    if pd.isna(entry.padding_value):
        return np.zeros(stored.shape, bool)
    other = entry.padding_value if pd.isna(entry.padding_limit) else entry.padding_limit
    low, high = sorted((int(entry.padding_value), int(other)))
    return (stored >= low) & (stored <= high)


def drop_unused_bits(stored: np.ndarray, header) -> np.ndarray:
    """Return only the BitsStored bits; old scanners keep overlays in the bits above."""
    unused = stored.dtype.itemsize * 8 - int(header.get("BitsStored") or header.BitsAllocated)
    return (stored << unused) >> unused if unused > 0 else stored


def missing_decoder(transfer_syntax: str) -> str | None:
    """Return why a transfer syntax can't be decoded and how to fix it; None if it can."""
    try:
        decoder = get_decoder(transfer_syntax)
    except NotImplementedError:
        return "pydicom can't decode it; convert the files, for example with gdcmconv --raw"
    if decoder.is_available:
        return None
    return f"install one of its decoders: {'; '.join(decoder.missing_dependencies)}"


def local_path(root, path: str) -> Path:
    """Return the file that `path` refers to, which must be below `root`."""
    if str(root) and (Path(path).is_absolute() or ".." in Path(path).parts):
        raise InputError(
            f"the table of files contains {path!r}",
            f"a path inside {root}",
            "recreate the table with the rule find_images",
        )
    return Path(root, path)
