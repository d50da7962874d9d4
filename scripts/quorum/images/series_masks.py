"""Resample masks from cubes back to the grid of their series."""

from collections.abc import Sequence

import numpy as np
import pandas as pd

from quorum.core.arrays import BoolArray, paste
from quorum.core.errors import InputError
from quorum.images.cropping import PlacedArray, crop_with_margin
from quorum.images.geometry import Geometry, flip_array
from quorum.images.resampling import resample_mask
from quorum.images.scans import Scan, scans_of


def scan_around(slices: pd.DataFrame, cube: Geometry) -> Scan:
    """Return the scan that contains a cube's centre; a series can have several cut-outs as scans.

    Args:
        slices: The series' rows of the table `series_slices`.
        cube: The cube's geometry.

    Raises:
        InputError: If none does.
    """
    center_lps_mm = cube.index_to_lps((np.array(cube.shape) - 1) / 2)
    # Only the geometry is used here, so the folder of the image files is left empty.
    for scan in scans_of(slices, ""):
        if scan.geometry.contains(center_lps_mm):
            return scan
    raise InputError(
        "a nodule's mask can't be placed on its scan: no image of the series "
        f"{slices['series_uid'].iloc[0]} contains the nodule at "
        f"{np.round(center_lps_mm, 1).tolist()} mm (LPS)",
        "the preprocessed images and the list of their scans' slices to come from the same run",
        "use the folders make_samples and check_images of one results folder, and don't mix in "
        "files from another",
    )


def to_series(mask: BoolArray, cube: Geometry, series: Geometry) -> PlacedArray:
    """Resample a cube's mask (z, y, x) to its series' grid, preserving its volume.

    The result covers only a box around the mask; for an empty mask, the series' first voxel. Its
    axes are those of `series`.
    """
    # Resampling is done with the series' axes towards +z, +y, +x, and flipped back at the end.
    flips = series.canonical_flips()
    canonical = series.flipped(flips)
    if not mask.any():
        return PlacedArray(np.zeros((1, 1, 1), bool), np.zeros(3, int))

    # The kernel is as wide as the coarser grid's spacing, so this leaves an empty border.
    margin_vox = int(np.ceil(max(canonical.spacing_mm) / cube.spacing_mm[0])) + 2
    cropped, cropped_start = crop_with_margin(mask, (0, 0, 0), margin_vox)
    cropped_geometry = cube.continued(cropped_start, cropped.shape)
    positions_mm = canonical.positions_of(cropped_geometry)
    box = [
        axis.index_range(positions[0], positions[-1])
        for axis, positions in zip(canonical.axes, positions_mm, strict=True)
    ]
    resampled = resample_mask(cropped, cropped_geometry, canonical.part(box))

    # Along a flipped axis, the box is counted from the other end.
    stored_start = tuple(
        length - stop if is_flipped else start
        for (start, stop), length, is_flipped in zip(box, canonical.shape, flips, strict=True)
    )
    return PlacedArray(flip_array(resampled, flips), np.array(stored_start))


def join_boxes(masks: Sequence[PlacedArray]) -> tuple[BoolArray, tuple[int, ...]]:
    """Return masks of one series in their common box, (n, z, y, x), and where that box starts."""
    start = np.min([placed.start for placed in masks], axis=0)
    stop = np.max([np.add(placed.start, placed.array.shape) for placed in masks], axis=0)
    pasted = [paste(placed.array, placed.start - start, stop - start) for placed in masks]
    return np.stack(pasted), tuple(start.tolist())
