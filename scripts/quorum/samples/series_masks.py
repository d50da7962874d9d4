"""Resample masks from cubes back to the grid of their series."""

from dataclasses import dataclass

import numpy as np

from quorum.core.errors import InputError
from quorum.images.geometry import Geometry, flip_array
from quorum.images.resampling import resample_mask
from quorum.images.scans import Scan, scans_of
from quorum.samples.reader_masks import crop_with_margin, paste


@dataclass(frozen=True, eq=False)
class SeriesMask:
    """A mask in a box of its series."""

    mask: np.ndarray  # bool (z, y, x), as the series is stored, lowest slice first
    start: tuple  # index of its first voxel in the series


def grid_of(cubes, index: int) -> Geometry:
    """Return the geometry of a stored sample."""
    direction = np.asarray(cubes.direction[index]).reshape(3, 3)
    origin = cubes.origin_lps_mm[index]
    return Geometry.regular(cubes.shape_vox, cubes.spacing_zyx_mm, origin, direction)


def scan_around(rows, cube: Geometry) -> Scan:
    """Return the series' scan, or the one of its volumes, that contains the cube's centre."""
    middle = cube.index_to_lps((np.array(cube.shape) - 1) / 2)
    for scan in scans_of(rows, ""):
        geometry = scan.raster.geometry
        pairs = zip(geometry.axes, geometry.along_axes_mm(middle), strict=True)
        if all(axis.lower_mm[0] <= place <= axis.upper_mm[-1] for axis, place in pairs):
            return scan
    raise InputError(
        f"no image of the series {rows['series_uid'].iloc[0]} contains the nodule at "
        f"{np.round(middle, 1).tolist()} mm (LPS)",
        "the table of slices that the cubes were made from",
        "use shards and slices of the same run",
    )


def to_series(mask, cube: Geometry, series: Geometry) -> SeriesMask:
    """Return a cube's mask on its series' grid, preserving its volume (resampling.MASK_RULE)."""
    flips = series.canonical_flips()
    canonical = series.flipped(flips)
    if not mask.any():
        return SeriesMask(np.zeros((1, 1, 1), bool), (0, 0, 0))
    # The kernel is as wide as the coarser grid's spacing, so this leaves an empty border.
    padding = int(np.ceil(max(canonical.spacing_mm) / cube.spacing_mm[0])) + 2
    block, start = crop_with_margin(mask, np.zeros(3, int), padding)
    geometry = cube.continued(start, block.shape)
    pairs = zip(canonical.axes, canonical.positions_of(geometry), strict=True)
    box = [axis.index_range(places[0], places[-1]) for axis, places in pairs]
    found = resample_mask(block, geometry, canonical.part(box))
    places = zip(box, canonical.axes, flips, strict=True)
    starts = [len(axis) - b if is_flipped else a for (a, b), axis, is_flipped in places]
    return SeriesMask(flip_array(found, flips), tuple(starts))


def join_boxes(masks: list) -> tuple:
    """Return masks of one series in their common box: bool (n, z, y, x), and its start."""
    low = np.min([m.start for m in masks], axis=0)
    high = np.max([np.add(m.start, m.mask.shape) for m in masks], axis=0)
    return np.stack([paste(m.mask, m.start - low, high - low) for m in masks]), tuple(low.tolist())
