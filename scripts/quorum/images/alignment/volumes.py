"""An image as registration sees it, and its copies on other grids."""

import itertools
import math
import statistics
from dataclasses import replace
from typing import NamedTuple

import numpy as np
import SimpleITK as sitk

from quorum.core.arrays import Array, FloatArray
from quorum.images.geometry import Geometry, GridAxis
from quorum.images.image_files import as_itk
from quorum.images.padding import PADDING_BELOW_HU
from quorum.images.resampling import average_to_voxel_size

# ASSUME: the darkest and the brightest half percent of an image are outliers (choice).
_PERCENTILES = (0.5, 99.5)
_MAX_SORTED_VALUES = 200_000


class Volume(NamedTuple):
    """Values (z, y, x) on a regular grid; 2D images have z = 1. Unknown values are nan."""

    values: Array
    geometry: Geometry

    def averaged_for(self, grid: Geometry) -> Volume:
        """Return the values averaged over voxels as large as a grid's, if those are larger."""
        return Volume(*average_to_voxel_size(self.values, self.geometry, grid))

    def enlarged(self, zoom: float) -> Volume:
        """Return the same values, with all coordinates multiplied by a factor."""
        grid = self.geometry
        spacing_mm = np.multiply(grid.spacing_mm, zoom).tolist()
        origin_mm = zoom * grid.index_to_lps((0, 0, 0))
        geometry = Geometry.regular(grid.shape, spacing_mm, origin_mm, grid.direction)
        return self._replace(geometry=geometry)

    def on_grid(self, grid: Geometry, transform: sitk.Transform | None = None) -> FloatArray:
        """Return the values at a grid's points after a transform, without aliasing; nan outside."""
        return resample(as_itk(*self.averaged_for(grid)), grid, transform, sitk.sitkLinear, np.nan)

    def labels_on_grid(self, grid: Geometry, transform: sitk.Transform | None = None) -> Array:
        """Return the nearest voxels' values at a grid's points after a transform; 0 outside."""
        return resample(as_itk(*self), grid, transform, sitk.sitkNearestNeighbor, 0)


class MaskedVolume(Volume):
    """A volume whose unknown parts don't grow on a coarser grid, where they would leave nothing."""

    def averaged_for(self, grid: Geometry) -> Volume:
        """Return the mean of the known values in each larger voxel that is at least half known."""
        sums, geometry = average_to_voxel_size(np.nan_to_num(self.values), self.geometry, grid)
        shares, _ = average_to_voxel_size(~np.isnan(self.values), self.geometry, grid)
        return Volume(sums / np.where(shares >= 0.5, shares, np.nan), geometry)


def resample(
    image: sitk.Image,
    grid: Geometry,
    transform: sitk.Transform | None,
    interpolator: int,
    outside: float,
) -> Array:
    """Return an image's values (z, y, x) at the points to which a transform takes a grid's."""
    reference = as_itk(np.zeros(grid.shape, np.uint8), grid)
    moved = sitk.Resample(image, reference, transform or sitk.Transform(), interpolator, outside)
    values: Array = sitk.GetArrayFromImage(moved)
    return values


def mean_of_channels(values: Array, geometry: Geometry) -> Volume:
    """Return an image (channel, z, y, x) with one channel, which is what registration compares."""
    return Volume(
        values[0] if len(values) == 1 else values.mean(axis=0, dtype=np.float32), geometry
    )


def normalized(volume: Volume) -> Volume:
    """Return a volume with values from 0 to 1, without outliers. A blank one is 0 everywhere."""
    values = volume.values.astype(np.float32)
    values[np.isinf(values)] = np.nan
    sample = np.random.default_rng(0).choice(values.ravel(), _MAX_SORTED_VALUES)
    sample = sample[~np.isnan(sample)]
    # A background mustn't count for the upper limit, however large it is.
    foreground = sample[sample > sample.min(initial=np.inf)]
    if not foreground.size:
        return Volume(np.zeros_like(values), volume.geometry)
    is_padded = sample.min() < PADDING_BELOW_HU <= foreground.min()
    low = np.percentile(foreground if is_padded else sample, _PERCENTILES[0])
    high = np.percentile(foreground, _PERCENTILES[1])
    if low >= high:
        low = sample.min()
    values -= low
    values /= high - low
    return Volume(values.clip(0, 1, out=values), volume.geometry)


def coarser_grid(geometry: Geometry, spacing_mm: float) -> Geometry:
    """Return a grid with the same extent, whose voxels are about this large along every axis.

    Axes with larger voxels stay as they are, and a volume keeps at least two slices.
    """
    z, y, x = (_coarser_axis(axis, spacing_mm) for axis in geometry.axes)
    return replace(geometry, axes=(z, y, x))


def limited_grid(geometry: Geometry, max_voxels: int) -> Geometry:
    """Return a grid itself, or else the finest `coarser_grid` with at most so many voxels."""
    grid = geometry
    spacing_mm = voxel_size_mm(geometry)
    while math.prod(grid.shape) > max_voxels:
        spacing_mm *= 1.05
        grid = coarser_grid(geometry, spacing_mm)
    return grid


def upright_grid(geometry: Geometry, spacing_mm: float) -> Geometry:
    """Return a grid along the patient's axes, which holds all of another."""
    indices = itertools.product(*((0, length - 1) for length in geometry.shape))
    corners_mm = np.array([geometry.index_to_lps(index) for index in indices])
    shape_xyz = (np.ptp(corners_mm, axis=0) // spacing_mm).astype(int) + 1
    origin_mm = geometry.center_lps_mm - (shape_xyz - 1) / 2 * spacing_mm
    return Geometry.regular(shape_xyz[::-1], [spacing_mm] * 3, origin_mm)


def voxel_size_mm(geometry: Geometry) -> float:
    """Return the shortest step between a grid's voxels."""
    return min(axis.spacing_mm for axis in geometry.axes if len(axis) > 1)


def longest_side_mm(geometry: Geometry) -> float:
    """Return a grid's extent along its longest axis."""
    return max(_sides_mm(geometry))


def size_mm(geometry: Geometry) -> float:
    """Return the side of a cube as large as a grid or, in 2D, of such a square."""
    return statistics.geometric_mean(_sides_mm(geometry))


def _sides_mm(geometry: Geometry) -> list[float]:
    return [len(axis) * axis.spacing_mm for axis in geometry.axes if len(axis) > 1]


def _coarser_axis(axis: GridAxis, spacing_mm: float) -> GridAxis:
    extent_mm = len(axis) * axis.spacing_mm
    length = max(round(extent_mm / spacing_mm), 2)
    if length >= len(axis):
        return axis
    step_mm = extent_mm / length
    return GridAxis.regular(length, step_mm, first_mm=axis.lower_mm[0] + step_mm / 2)
