"""Resample images and masks to a parallel grid: separable weights, coverage, preserved volumes.

cube = Wz . image . Wy^T . Wx^T, with one small dense matrix per axis over only the voxels needed.
"""

import numpy as np

from quorum.images.geometry import HOLE_FACTOR, Axis, Geometry, nearest_index, require_geometry

# ASSUME: a triangular kernel as wide as the coarser grid's spacing: linear interpolation where the
# series is coarser than the cube, and an anti-aliasing filter where it is finer (Wolberg, Digital
# Image Warping, 1990, section 6.4); on an identical grid, the source is unchanged.
IMAGE_KERNEL = (
    "separable triangle of half width max(series spacing, cube spacing) along each axis, weighted "
    "by voxel extent and normalised over voxels that hold data; uneven slices: linear between "
    "their true positions; rounded to whole HU, halves up"
)
MASK_RULE = (
    "outlines drawn on the series' raster (outline points outside), interpolated with the image's "
    "kernel; of these voxels the N highest are inside, N = native volume / voxel volume, rounded, "
    "at least 1; equal values by distance to the mask's centroid, then by index"
)
COVERAGE_RULE = (
    "a voxel is covered when its centre lies in a slice (half the spacing to both sides), in a "
    "pixel (half a pixel to both sides), and that pixel is not padding"
)
ROUNDING_HU = 1e-6  # far above the error of the sums, so halves round up on every machine


def axis_weights(axis: Axis, places_mm, spacing_mm: float) -> np.ndarray:
    """Return the weight of every voxel of `axis` for every position on a grid of this spacing.

    float64 (places, voxels); each row sums to 1. Beyond the ends, only the last voxel counts.
    """
    places = np.asarray(places_mm, float)
    linear = linear_weights(axis, places)
    if axis.spacing_mm >= spacing_mm * (1 - 1e-6):
        return linear
    distance = np.abs(places[:, None] - axis.centers_mm[None, :])
    tent = np.clip(1 - distance / spacing_mm, 0, None) * axis.extents_mm
    total = tent.sum(axis=1, keepdims=True)
    return np.where(total > 1e-9, tent / np.where(total > 1e-9, total, 1), linear)


def linear_weights(axis: Axis, places) -> np.ndarray:
    """Return weights for linear interpolation between true positions; in gaps, the nearest."""
    if len(axis) == 1:
        return np.ones((len(places), 1))
    weights, rows = np.zeros((len(places), len(axis))), np.arange(len(places))
    left = np.clip(np.searchsorted(axis.centers_mm, places, side="right") - 1, 0, len(axis) - 2)
    step = axis.centers_mm[left + 1] - axis.centers_mm[left]
    part = np.clip((places - axis.centers_mm[left]) / step, 0, 1)
    part = np.where(step > HOLE_FACTOR * axis.spacing_mm, np.round(part), part)
    # Positions that match up to rounding take the source value.
    part = np.where(np.abs(part - np.round(part)) < 1e-7, np.round(part), part)
    weights[rows, left] = 1 - part
    weights[rows, left + 1] += part
    return weights


def apply_weights(array: np.ndarray, weights) -> np.ndarray:
    """Return Wz . array . Wy^T . Wx^T in float64: (z, y, x) on the requested grid."""
    weights_z, weights_y, weights_x = weights
    array = np.asarray(array, dtype=np.float64)
    # Columns first, in one product; then rows; slices last: (z, y, x) -> (Z, Y, X).
    array = array @ weights_x.T
    array = weights_y @ array
    slices, rows, columns = array.shape
    array = weights_z @ array.reshape(slices, rows * columns)
    return array.reshape(-1, rows, columns)


def resample_image(hu, is_padding, geometry: Geometry, grid: Geometry):
    """Return an image on a parallel grid, int16 [HU], and which voxels the scan covers, uint8.

    `geometry` is in canonical orientation. Padding, where the scanner measured nothing, is never
    blended into neighbours. Uncovered voxels repeat the nearest covered one; 0 if nothing is
    covered.
    """
    require_geometry(hu, geometry)
    require_geometry(is_padding, geometry)
    places = geometry.places_of(grid)
    pairs = list(zip(geometry.axes, places, grid.axes, strict=True))
    weights = [axis_weights(axis, place, target.spacing_mm) for axis, place, target in pairs]
    inside = [axis.holds(place) for axis, place, _ in pairs]
    coverage = inside[0][:, None, None] & inside[1][:, None] & inside[2]
    if is_padding.any():
        share = apply_weights(~is_padding, weights)
        image = apply_weights(np.where(is_padding, 0, hu), weights)
        image /= np.where(share > 1e-9, share, 1)
        nearest = np.ix_(*[axis.nearest(place) for axis, place, _ in pairs])
        coverage = coverage & ~is_padding[nearest] & (share > 1e-9)
        image = fill_uncovered(image, coverage)
    else:
        image = apply_weights(hu, weights)
        image = take_nearest(image, inside)
    limits = np.iinfo(np.int16)
    image = np.clip(np.floor(image + 0.5 + ROUNDING_HU), limits.min, limits.max)
    return image.astype(np.int16), coverage.astype(np.uint8)


def resample_all(array, geometry: Geometry, grid: Geometry) -> np.ndarray:
    """Return a whole image (.., z, y, x) on a parallel grid, with the image's kernel: float32."""
    from scipy import sparse

    array = np.asarray(array, np.float32)
    pairs = zip(geometry.axes, geometry.places_of(grid), grid.axes, strict=True)
    for axis, (own, places, target) in enumerate(pairs, -3):
        weights = axis_weights(own, places, target.spacing_mm)
        if weights.shape[0] == weights.shape[1] and (weights == np.eye(len(weights))).all():
            continue
        lines = np.moveaxis(array, axis, 0)
        found = sparse.csr_array(weights.astype(np.float32)) @ lines.reshape(len(lines), -1)
        array = np.moveaxis(found.reshape(-1, *lines.shape[1:]), 0, axis)
    return array


def take_nearest(image, inside) -> np.ndarray:
    """Return the image with uncovered planes, rows and columns copied from the nearest covered."""
    for axis, is_inside in enumerate(inside):
        known = np.flatnonzero(is_inside)
        if len(known) == 0:
            return np.zeros_like(image)
        if len(known) < len(is_inside):
            nearest = nearest_index(np.arange(len(is_inside)), known)
            image = np.take(image, known[nearest], axis=axis)
    return image


def fill_uncovered(image, coverage) -> np.ndarray:
    """Return the image with every uncovered voxel copied from the nearest covered one."""
    if coverage.all():
        return image
    if not coverage.any():
        return np.zeros_like(image)
    from scipy import ndimage

    nearest = ndimage.distance_transform_edt(~coverage, return_distances=False, return_indices=True)
    return image[tuple(nearest)]


def voxel_volumes_mm3(geometry: Geometry) -> np.ndarray:
    """Return each slice's voxel volume, float64 (z, 1, 1), to multiply with a mask."""
    axis_z, axis_y, axis_x = geometry.axes
    return (axis_z.extents_mm * axis_y.spacing_mm * axis_x.spacing_mm)[:, None, None]


def resample_mask(mask, geometry: Geometry, grid: Geometry) -> np.ndarray:
    """Return a mask on a parallel grid by MASK_RULE, which preserves its volume: bool (z, y, x).

    It needs an empty border one kernel wide, because its ends are repeated. Anything outside the
    grid is lost.
    """
    require_geometry(mask, geometry)
    if not mask.any():
        return np.zeros(grid.shape, bool)
    pairs = zip(geometry.axes, geometry.places_of(grid), grid.axes, strict=True)
    weights = [axis_weights(axis, place, target.spacing_mm) for axis, place, target in pairs]
    share = apply_weights(mask, weights)
    volume = float((mask * voxel_volumes_mm3(geometry)).sum())
    # Halves are rounded up, despite rounding errors.
    count = int(volume / float(np.prod(grid.spacing_mm)) + 0.5 + 1e-9)
    return highest_voxels(share, max(1, count))


def highest_voxels(share: np.ndarray, count: int) -> np.ndarray:
    """Return the mask of the `count` highest voxels; ties by distance to the centroid, index."""
    share = np.round(share, 9)
    index = np.flatnonzero(share.ravel() > 0)
    values = share.ravel()[index]
    places = np.stack(np.unravel_index(index, share.shape))
    centroid = (places * values).sum(axis=1, keepdims=True) / values.sum()
    distance = np.round(((places - centroid) ** 2).sum(axis=0), 6)
    order = np.lexsort((index, distance, -values))
    mask = np.zeros(share.shape, bool)
    mask.ravel()[index[order[:count]]] = True
    return mask
