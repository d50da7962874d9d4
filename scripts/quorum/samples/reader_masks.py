"""Rasterise readers' outlines on the series' grid, then resample them to the cube's grid."""

from dataclasses import dataclass

import numpy as np
import scipy  # loads its parts on first use

from quorum.core.errors import Dropped
from quorum.images.geometry import Axis, Geometry, flip_array, tight_box
from quorum.images.contours import MAX_Z_DEVIATION_MM, annotation_mask, contour_box
from quorum.images.resampling import resample_mask, voxel_volumes_mm3
from quorum.images.scans import Raster
from quorum.samples.consensus import MAJORITY_LEVEL, level_mask

HALF = 0.5  # of a pixel


@dataclass(frozen=True, eq=False)
class NativeMasks:
    """Readers' masks on the series' raster, in their common bounding box with an empty border."""

    readers: np.ndarray  # uint8 (z, y, x), bit k is reader k + 1
    num_readers: int
    geometry: Geometry  # of the box

    def volumes_mm3(self) -> np.ndarray:
        """Return each reader's volume: float64 (num_readers,)."""
        size = voxel_volumes_mm3(self.geometry)
        masks = (self.readers >> k & 1 for k in range(self.num_readers))
        return np.array([float((mask * size).sum()) for mask in masks])

    def consensus_mm3(self) -> float:
        """Return the volume of the readers' majority."""
        mask = level_mask(self.readers, self.num_readers, MAJORITY_LEVEL)
        return float((mask * voxel_volumes_mm3(self.geometry)).sum())


def rasterize_readers(outlines: list, raster: Raster, *, margin_mm: float) -> NativeMasks:
    """Rasterise readers' outlines on the series' grid, with an empty border of `margin_mm`."""
    every = [outline for reader in outlines for outline in reader]
    axis_z = outlined_slices(raster, np.unique([outline.z_mm for outline in every]), margin_mm)
    z_mm = raster.position_to_z(axis_z.centers_mm)
    _, *in_plane = contour_box(every, z_mm)
    pads = [int(np.ceil(margin_mm / step)) + 1 for step in raster.geometry.spacing_mm[1:]]
    shifts = raster.shifts_px(axis_z.centers_mm)
    pads = np.array(pads) + np.ceil(np.abs(shifts).max(axis=0)).astype(int)
    ranges = [(low - pad, high + pad) for (low, high), pad in zip(in_plane, pads, strict=True)]
    geometry = raster.part(axis_z, *ranges)
    readers = np.zeros(geometry.shape, np.uint8)
    for k, own in enumerate(outlines):
        mask = annotation_mask(own, z_mm, [(0, len(axis_z)), *ranges])
        if shifts.any():  # of a tilted series, like its images
            planes = zip(mask.astype(np.float32), shifts, strict=True)
            mask = np.stack([scipy.ndimage.shift(*pair, order=1) for pair in planes]) >= HALF
        readers |= mask.astype(np.uint8) << np.uint8(k)
    return NativeMasks(readers, len(outlines), geometry)


def outlined_slices(raster: Raster, z_mm: np.ndarray, margin_mm: float) -> Axis:
    """Return the slices from below the lowest outline to above the highest one.

    Where images lack slices (beyond a cut-out, or in a hole), slices are added for outlines and at
    both ends, so that every outline has a slice and the border is empty. An outline between two
    slices can't be drawn without moving it, and raises Dropped.
    """
    axis = raster.geometry.axes[0]
    places = raster.z_to_position(z_mm)
    deviation = np.abs(axis.centers_mm[axis.nearest(places)] - places)
    is_missing = deviation > MAX_Z_DEVIATION_MM
    is_between = is_missing & axis.contains(places)
    if is_between.any():
        worst = int(np.flatnonzero(is_between)[0])
        detail = f"z = {z_mm[worst]} mm lies {deviation[worst]:.2f} mm from a slice"
        raise Dropped("outline between slices", f"{detail}; check that this series was outlined")
    reach = max(margin_mm, axis.spacing_mm) + 1e-6
    low, high = places.min() - reach, places.max() + reach
    centers = np.concatenate([axis.part(*axis.index_range(low, high)).centers_mm, places[is_missing]])
    centers = np.unique(np.round(centers, 6))
    num_below = np.ceil(max(0, centers[0] - low) / axis.spacing_mm)
    num_above = np.ceil(max(0, high - centers[-1]) / axis.spacing_mm)
    below = centers[0] - np.arange(num_below, 0, -1) * axis.spacing_mm
    above = centers[-1] + np.arange(1, num_above + 1) * axis.spacing_mm
    return Axis.uneven(np.concatenate([below, centers, above]), axis.spacing_mm)


def resample_readers(native: NativeMasks, cube: Geometry):
    """Return the readers' bits on the cube's grid, extended beyond it, and where they begin."""
    flips = native.geometry.canonical_flips()
    geometry = native.geometry.flipped(flips)
    bits = flip_array(native.readers, flips)
    places, spacing = cube.positions_of(geometry), np.array(cube.spacing_mm)
    start = np.ceil([along[0] for along in places] / spacing - 1e-6).astype(int)
    last = np.floor([along[-1] for along in places] / spacing + 1e-6).astype(int)
    grid = cube.continued(start, np.maximum(last - start + 1, 1))
    readers = np.zeros(grid.shape, np.uint8)
    for k in range(native.num_readers):
        mask = resample_mask((bits >> k & 1).astype(bool), geometry, grid)
        readers |= mask.astype(np.uint8) << np.uint8(k)
    return readers, start


def crop_with_margin(array, start, padding: int):
    """Return the array cropped to its non-zero box and padded, and its new first index."""
    if not array.any():
        return array, start
    box = tight_box(array, margin=0)
    return np.pad(array[box], padding), np.add(start, [side.start for side in box]) - padding


def paste(array: np.ndarray, start, shape) -> np.ndarray:
    """Return an array of `shape` with `array` inserted at `start` (may extend beyond), else 0."""
    whole, start = np.zeros(shape, array.dtype), np.asarray(start)
    low = np.maximum(start, 0)
    high = np.maximum(np.minimum(start + array.shape, shape), low)
    target, source = (tuple(map(slice, low - at, high - at)) for at in (0, start))
    whole[target] = array[source]
    return whole
