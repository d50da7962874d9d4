"""Rasterize readers' contours on their series' grid, and resample the masks to a cube's grid."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import scipy  # loads its parts on first use

from quorum.agreement.voting import majority_of_bits
from quorum.core.arrays import BoolArray, FloatArray, IntArray, ReaderBits
from quorum.core.errors import Dropped
from quorum.images.contours import MAX_Z_DEVIATION_MM, SliceContour, annotation_mask, contour_box
from quorum.images.cropping import PlacedArray
from quorum.images.geometry import Geometry, GridAxis, flip_array
from quorum.images.resampling import resample_mask, voxel_volumes_mm3
from quorum.images.scans import Raster
from quorum.images.shape_average import combine_pair

# Positions that differ by less are the same, but for rounding.
_DECIMALS = 6
_ROUNDING = 1e-6


@dataclass(frozen=True, eq=False)
class NativeNoduleMasks:
    """Readers' masks on their series' grid, in their common bounding box with an empty border."""

    readers: ReaderBits
    """(z, y, x)."""
    num_readers: int
    geometry: Geometry
    """That of the box."""

    def volumes_mm3(self) -> FloatArray:
        """Return each reader's volume: (num_readers,)."""
        voxel_mm3 = voxel_volumes_mm3(self.geometry)
        masks = [self.readers >> reader & 1 for reader in range(self.num_readers)]
        return np.array([float((mask * voxel_mm3).sum()) for mask in masks])

    def consensus_mm3(self) -> float:
        """Return the volume of the majority's mask or, for two readers, of `combine_pair`."""
        if self.num_readers == 2:
            pair = np.stack([self.readers & 1, self.readers & 2]) > 0
            mask, _ = combine_pair(pair, self.geometry, np.ones(self.readers.shape, bool))
        else:
            mask = majority_of_bits(self.readers, self.num_readers)
        return float((mask * voxel_volumes_mm3(self.geometry)).sum())


def rasterize_readers(
    contours: Sequence[Sequence[SliceContour]], raster: Raster, *, margin_mm: float
) -> NativeNoduleMasks:
    """Fill readers' contours on their series' grid, in a box around all of them.

    Args:
        contours: Each reader's contours of one nodule.
        raster: The series' grid.
        margin_mm: The least width of the empty border around the masks.

    Raises:
        Dropped: If a contour lies between two slices.
    """
    all_contours = [contour for reader_contours in contours for contour in reader_contours]
    contour_z_mm = np.unique([contour.z_mm for contour in all_contours])
    axis_z = _slices_around(raster, contour_z_mm, margin_mm)
    slice_z_mm = raster.position_to_z(axis_z.centers_mm)
    tilt_shifts_px = raster.shifts_px(axis_z.centers_mm)

    # Slices of a tilted gantry are shifted upright below. The border has room for that shift too.
    margin_px = np.ceil(margin_mm / np.array(raster.geometry.spacing_mm[1:])) + 1
    largest_shift_px = np.ceil(np.abs(tilt_shifts_px).max(axis=0))
    border_rows, border_columns = (margin_px + largest_shift_px).astype(int)
    _, (first_row, stop_row), (first_column, stop_column) = contour_box(all_contours, slice_z_mm)
    row_range = (first_row - border_rows, stop_row + border_rows)
    column_range = (first_column - border_columns, stop_column + border_columns)
    box = [(0, len(axis_z)), row_range, column_range]

    geometry = raster.part(axis_z, row_range, column_range)
    readers = np.zeros(geometry.shape, np.uint8)
    for reader, reader_contours in enumerate(contours):
        mask = annotation_mask(reader_contours, slice_z_mm, box)
        if tilt_shifts_px.any():
            mask = _shift_upright(mask, tilt_shifts_px)
        readers |= mask.astype(np.uint8) << np.uint8(reader)
    return NativeNoduleMasks(readers, len(contours), geometry)


def stack_readers(
    voxels_by_reader: Sequence[IntArray], scan: Geometry, margin_mm: float
) -> NativeNoduleMasks:
    """Return a lesion's masks in their common box.

    Args:
        voxels_by_reader: For each reader, the indices (z, y, x) of its voxels: (n, 3).
        scan: The grid of these voxels.
        margin_mm: The least width of the empty border. It may extend beyond the scan.
    """
    all_voxels = np.concatenate(voxels_by_reader)
    border_vox = np.ceil(margin_mm / np.array(scan.spacing_mm)).astype(int) + 1
    start = all_voxels.min(axis=0) - border_vox
    stop = all_voxels.max(axis=0) + 1 + border_vox

    readers = np.zeros(stop - start, np.uint8)
    for reader, voxels in enumerate(voxels_by_reader):
        z, y, x = (voxels - start).T
        readers[z, y, x] |= 1 << reader

    axis_z, axis_y, axis_x = map(_axis_between, scan.axes, start, stop)
    box = Geometry((axis_z, axis_y, axis_x), scan.origin_lps_mm, scan.direction)
    return NativeNoduleMasks(readers, len(voxels_by_reader), box)


def box_center_vox(voxels_by_reader: Sequence[IntArray]) -> FloatArray:
    """Return the centre of the box around all readers' voxels, as a fractional index (z, y, x)."""
    voxels = np.concatenate(voxels_by_reader)
    center_vox: FloatArray = (voxels.min(axis=0) + voxels.max(axis=0)) / 2
    return center_vox


def resample_readers(native: NativeNoduleMasks, cube: Geometry) -> PlacedArray:
    """Resample masks to a cube's grid, preserving each reader's volume.

    Returns:
        The readers' bits (z, y, x), whole even where they extend beyond the cube. See `paste`.
    """
    flips = native.geometry.canonical_flips()
    geometry = native.geometry.flipped(flips)
    native_readers = flip_array(native.readers, flips)

    # The first and last voxel of the cube's grid whose centres lie between those of the masks'
    # first and last voxel, as indices (z, y, x). Either may be outside the cube.
    positions_mm = cube.positions_of(geometry)
    first_mm = np.array([positions[0] for positions in positions_mm])
    last_mm = np.array([positions[-1] for positions in positions_mm])
    start = np.ceil(first_mm / cube.spacing_mm - _ROUNDING).astype(int)
    last = np.floor(last_mm / cube.spacing_mm + _ROUNDING).astype(int)
    grid = cube.continued(start, np.maximum(last - start + 1, 1))

    readers = np.zeros(grid.shape, np.uint8)
    for reader in range(native.num_readers):
        mask = resample_mask((native_readers >> reader & 1).astype(bool), geometry, grid)
        readers |= mask.astype(np.uint8) << np.uint8(reader)
    return PlacedArray(readers, start)


def _axis_between(axis: GridAxis, start: int, stop: int) -> GridAxis:
    """Return the part of an axis with start <= index < stop, extrapolated beyond the axis' ends."""
    centers_mm = [axis.index_to_mm(index) for index in range(start, stop)]
    return GridAxis.uneven(centers_mm, axis.spacing_mm)


def _slices_around(raster: Raster, contour_z_mm: FloatArray, margin_mm: float) -> GridAxis:
    """Return the slices from below the lowest contour to above the highest one.

    Where the images lack slices (beyond a cut-out, or in a gap), slices are added for the contours
    and at both ends, so that every contour has a slice and the border is empty.
    """
    axis = raster.geometry.axes[0]
    positions_mm = raster.z_to_position(contour_z_mm)
    deviation_mm = np.abs(axis.centers_mm[axis.nearest(positions_mm)] - positions_mm)
    lacks_slice = deviation_mm > MAX_Z_DEVIATION_MM
    # Within a slice's thickness but off its centre, a contour could only be drawn by moving it.
    is_between_slices = lacks_slice & axis.contains(positions_mm)
    if is_between_slices.any():
        first = int(np.flatnonzero(is_between_slices)[0])
        raise Dropped(
            "contour between slices",
            f"a reader's contour at z = {contour_z_mm[first]} mm lies {deviation_mm[first]:.2f} mm "
            "from the nearest slice; check that it was drawn on this series",
        )

    # The scanned slices within the margin, and one more for each contour that lacks a slice.
    reach_mm = max(margin_mm, axis.longest_step_mm) + _ROUNDING
    low_mm = float(positions_mm.min()) - reach_mm
    high_mm = float(positions_mm.max()) + reach_mm
    scanned_mm = axis.part(*axis.index_range(low_mm, high_mm)).centers_mm
    centers_mm = np.concatenate([scanned_mm, positions_mm[lacks_slice]])
    centers_mm = np.unique(np.round(centers_mm, _DECIMALS))

    return GridAxis.uneven(_extended(centers_mm, low_mm, high_mm, axis.spacing_mm), axis.spacing_mm)


def _extended(
    centers_mm: FloatArray, low_mm: float, high_mm: float, spacing_mm: float
) -> FloatArray:
    """Return ascending positions (n,), extended at both ends in steps of `spacing_mm`.

    The result reaches at least from `low_mm` to `high_mm`.
    """
    num_below = np.ceil(max(0, centers_mm[0] - low_mm) / spacing_mm)
    num_above = np.ceil(max(0, high_mm - centers_mm[-1]) / spacing_mm)
    below_mm = centers_mm[0] - np.arange(num_below, 0, -1) * spacing_mm
    above_mm = centers_mm[-1] + np.arange(1, num_above + 1) * spacing_mm
    return np.concatenate([below_mm, centers_mm, above_mm])


def _shift_upright(mask: BoolArray, shifts_px: FloatArray) -> BoolArray:
    """Undo a gantry tilt in a mask (z, y, x), as is done for its image.

    `shifts_px` (z, 2) says by how many rows and columns each slice is shifted.
    """
    shares_inside = [
        scipy.ndimage.shift(plane, shift_px, order=1)
        for plane, shift_px in zip(mask.astype(np.float32), shifts_px, strict=True)
    ]
    return np.stack(shares_inside) >= 0.5
