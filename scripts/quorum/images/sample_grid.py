"""Resample an image to the grid of a data set's samples, for training and prediction alike."""

from collections.abc import Sequence

import numpy as np

from quorum.core.arrays import Array, BoolArray
from quorum.images.geometry import Geometry
from quorum.images.legend import Legend
from quorum.images.resampling import resample_all

# ASSUME: a spacing within 1 % of the grid's needs no resampling (choice).
SPACING_TOLERANCE = 0.01
_MIN_COVERED_SHARE = 0.5


def nominal_geometry(geometry: Geometry, legend: Legend) -> Geometry:
    """Return a 2D image's geometry with pixels so large that it has the data set's common size.

    Resampling to the samples' spacing then makes all images equally large. Without a common size,
    the geometry is returned as it is.
    """
    if legend.common_size_px is None:
        return geometry
    pixel_size = np.divide(legend.common_size_px, geometry.shape[1:])
    return Geometry.regular(geometry.shape, (1, *pixel_size), direction=geometry.direction)


def shape_on_grid(
    shape_vox: Sequence[int], native_spacing_mm: Sequence[float], spacing_mm: Sequence[float]
) -> tuple[int, ...]:
    """Return an image's size at another spacing; all three arguments are (z, y, x).

    An axis whose spacing hardly changes keeps its length.
    """
    ratio = np.array(native_spacing_mm, float) / np.array(spacing_mm, float)
    scale = np.where(np.abs(ratio - 1) <= SPACING_TOLERANCE, 1.0, ratio)
    return tuple(max(1, int(side)) for side in np.rint(np.array(shape_vox) * scale))


def sample_grid(native: Geometry, spacing_mm: Sequence[float]) -> Geometry:
    """Return the grid with a spacing (z, y, x) that covers an image, parallel to it."""
    shape_vox = shape_on_grid(native.shape, native.spacing_mm, spacing_mm)
    # Both grids fill the same box, so the corners of their first voxels coincide. The new origin
    # is half a native voxel back to that corner, and then half a new voxel on.
    new_voxel_in_native_vox = np.array(spacing_mm) / native.spacing_mm
    origin_lps_mm = native.index_to_lps((new_voxel_in_native_vox - 1) / 2)
    return Geometry.regular(shape_vox, spacing_mm, origin_lps_mm, native.direction)


def keeps_voxels(native: Geometry, grid: Geometry) -> bool:
    """Return whether an image is so close to its `sample_grid` that it isn't resampled."""
    deviation = np.abs(np.divide(native.spacing_mm, grid.spacing_mm) - 1)
    is_flat_axis = np.array(native.shape) == 1
    return bool((deviation[~is_flat_axis] <= SPACING_TOLERANCE).all())


def image_to_grid(image: Array, native: Geometry, grid: Geometry) -> Array:
    """Return an image (channel, z, y, x) on its `sample_grid`, interpolated linearly."""
    if keeps_voxels(native, grid):
        return image
    resampled = resample_all(image, native, grid)
    if np.issubdtype(image.dtype, np.integer):
        np.rint(resampled, out=resampled)
    return resampled.astype(image.dtype)


def coverage_to_grid(coverage: Array, native: Geometry, grid: Geometry) -> BoolArray:
    """Return where an image has data, (z, y, x), on its `sample_grid`."""
    if keeps_voxels(native, grid):
        return np.asarray(coverage, bool)
    if coverage.all():
        return np.ones(grid.shape, bool)
    return resample_all(coverage, native, grid) >= _MIN_COVERED_SHARE


def as_stored(native: Geometry, stored: Geometry) -> Geometry:
    """Return the geometry to which a sample is resampled to get its image's own voxels back.

    That is the `native` one, unless the voxels were kept. Both are in the sample's orientation.
    """
    is_unchanged = native.shape == stored.shape and keeps_voxels(native, stored)
    return stored if is_unchanged else native
