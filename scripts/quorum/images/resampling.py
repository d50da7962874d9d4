"""Resample images and masks to a parallel grid: separable weights, coverage, preserved volumes.

cube = Wz . image . Wy^T . Wx^T, with one small matrix per axis over only the voxels needed.
"""

import math
from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np
import scipy  # Loads its parts on first use.
from numpy.typing import ArrayLike, NDArray

from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray
from quorum.images.geometry import Geometry, GridAxis, are_gaps, nearest_index, require_geometry

# The three rules, in words. They are stored with the samples.
# ASSUME: a triangular kernel as wide as the coarser grid's spacing: linear interpolation where the
# series is coarser than the cube, and an anti-aliasing filter where it is finer (Wolberg, Digital
# Image Warping, 1990, section 6.4); on an identical grid, the source is unchanged.
IMAGE_KERNEL = (
    "separable triangle of half width max(series spacing, cube spacing) along each axis, weighted "
    "by voxel extent and normalised over voxels that hold data; uneven slices: linear between "
    "their true positions; rounded to whole HU, halves up"
)
MASK_RULE = (
    "contours drawn on the series' raster (contour points outside), interpolated with the image's "
    "kernel; of these voxels the N highest are inside, N = native volume / voxel volume, rounded, "
    "at least 1; equal values by distance to the mask's centroid, then by index"
)
COVERAGE_RULE = (
    "a voxel is covered when its centre is in a slice (half-way to its neighbours, but not "
    "across a gap), in a pixel (half a pixel to both sides), and that pixel is not padding"
)

# Far above the error of the sums, so halves round up on every machine.
ROUNDING_HU = 1e-6
# A smaller sum of weights is zero, but for rounding.
_MIN_WEIGHT = 1e-9
# Headers round a spacing by less than this.
_SAME_SPACING_RATIO = 1.01
# Labels are resampled in slabs of about this many voxels, which bounds the memory.
_SLAB_VOX = 1 << 24
# This many values stay in the processor's cache while they are transposed.
_CACHED_VALUES = 1 << 16


class ResampledImage(NamedTuple):
    """An image on a grid, and where it shows something.

    Attributes:
        image: (z, y, x) [HU]. Uncovered voxels repeat the nearest covered one; 0 if there is none.
        coverage: (z, y, x), 1 where the scan covers the voxel, by `COVERAGE_RULE`.
    """

    image: NDArray[np.int16]
    coverage: NDArray[np.uint8]


def resample_image(
    hu: Array, is_padding: BoolArray, geometry: Geometry, grid: Geometry
) -> ResampledImage:
    """Return a CT image on a parallel grid, by `IMAGE_KERNEL`.

    Args:
        hu: (z, y, x).
        is_padding: Where the scanner measured nothing. It is never blended into neighbours.
        geometry: That of both arrays, in canonical orientation.
        grid: Where to resample them. Its uncovered voxels get the nearest covered one's value.
    """
    require_geometry(hu, geometry)
    require_geometry(is_padding, geometry)
    weights = grid_weights(geometry, grid)
    axes_and_positions = list(zip(geometry.axes, geometry.positions_of(grid), strict=True))
    is_inside = [axis.contains(positions) for axis, positions in axes_and_positions]
    coverage = is_inside[0][:, None, None] & is_inside[1][:, None] & is_inside[2]

    if is_padding.any():
        # A weighted mean of the measured voxels alone: padding adds 0 to the sum, which is then
        # divided by the weight of the others.
        # Most scanners measure the same circle in every slice, so one slice stands for all.
        if (is_padding == is_padding[0]).all():
            is_padding = is_padding[:1]
        measured_share = _measured_share(is_padding, weights)
        is_measured = measured_share > _MIN_WEIGHT
        measured_hu = hu.copy()
        np.copyto(measured_hu, 0, where=is_padding)
        image = apply_weights(measured_hu, weights)
        image /= np.where(is_measured, measured_share, 1)
        # Moves `is_padding` to the new grid, axis by axis, by the nearest voxel.
        for index, (axis, positions) in enumerate(axes_and_positions):
            if is_padding.shape[index] > 1:
                is_padding = is_padding.take(axis.nearest(positions), index)
        coverage = coverage & ~is_padding & is_measured
        image = _fill_uncovered_voxels(image, coverage)
    else:
        image = _fill_uncovered_planes(apply_weights(hu, weights), is_inside)

    limits = np.iinfo(np.int16)
    image += 0.5 + ROUNDING_HU
    np.floor(image, out=image)
    np.clip(image, limits.min, limits.max, out=image)
    return ResampledImage(image.astype(np.int16), coverage.astype(np.uint8))


def resample_all(array: ArrayLike, geometry: Geometry, grid: Geometry) -> NDArray[np.float32]:
    """Return an array (.., z, y, x) on a parallel grid, interpolated as in `IMAGE_KERNEL`.

    Unlike `resample_image`, it knows no padding, doesn't round, and suits large arrays.
    """
    return interpolate(array, grid_weights(geometry, grid))


def average_to_voxel_size(
    array: Array, geometry: Geometry, grid: Geometry
) -> tuple[NDArray[np.float32], Geometry]:
    """Return an array (z, y, x) averaged over voxels as large as a grid's, and its new geometry.

    The axes keep their directions, and those that are coarse enough keep their voxels. If the grid
    is parallel, the new voxels are its own, so that interpolating them onto it adds no blur.
    """
    # A voxel of the grid is this long along each of the array's axes.
    steps_mm = geometry.direction.T @ grid.affine[:, :3]
    lengths_mm = np.linalg.norm(steps_mm, axis=1)[::-1]
    anchors_mm = geometry.along_axes_mm(grid.index_to_lps((0, 0, 0)))
    z, y, x = map(_coarsened, geometry.axes, lengths_mm, anchors_mm)
    weights = list(map(_overlap_weights, geometry.axes, (z, y, x)))
    averaged = interpolate(array, weights)
    return averaged, Geometry((z, y, x), geometry.origin_lps_mm, geometry.direction)


def interpolate(array: ArrayLike, weights: Sequence[FloatArray]) -> NDArray[np.float32]:
    """Return an array (.., z, y, x) on another grid, given its `grid_weights` or parts of them."""
    return interpolator(weights)(array)


def interpolator(weights: Sequence[FloatArray]) -> Callable[[ArrayLike], NDArray[np.float32]]:
    """Return `interpolate` with these weights, which are prepared only once."""
    if not weights:
        return lambda array: np.asarray(array, np.float32)
    along_z, along_y, along_x = (
        None if _is_identity(matrix) else _as_sparse(matrix.astype(np.float32))
        for matrix in weights
    )
    height, width = map(len, weights[1:])
    num_planes = max(_CACHED_VALUES // (height * width), 1)

    def apply(array: ArrayLike) -> NDArray[np.float32]:
        slices = _multiply_along(np.asarray(array, np.float32), along_z, axis=-3)
        if along_y is None and along_x is None:
            return slices
        resampled = np.empty((*slices.shape[:-2], height, width), np.float32)
        for first in range(0, slices.shape[-3], num_planes):
            planes = np.s_[..., first : first + num_planes, :, :]
            rows = _multiply_along(slices[planes], along_y, axis=-2)
            resampled[planes] = _multiply_along(rows, along_x, axis=-1)
        return resampled

    return apply


def resample_labels(labels: IntArray, geometry: Geometry, grid: Geometry) -> IntArray:
    """Return a map (z, y, x) of labels from 0 on a parallel grid.

    Each label's mask is interpolated as in `IMAGE_KERNEL`, and a voxel gets the label with the
    largest share. The background, 0, loses a tie. So a lone mask keeps the voxels that are at least
    half inside, as in nnU-Net (Isensee 2021, doi 10.1038/s41592-020-01008-z).
    """
    weights_z, weights_y, weights_x = grid_weights(geometry, grid)
    resampled = np.zeros(grid.shape, labels.dtype)
    slab_slices = max(_SLAB_VOX // resampled[0].size, 1)
    for first in range(0, len(resampled), slab_slices):
        slab = slice(first, first + slab_slices)
        sources = _span(weights_z[slab].any(axis=0))
        weights = [weights_z[slab, sources], weights_y, weights_x]
        resampled[slab] = _largest_share(labels[sources], weights)
    return resampled


def resample_numbers(numbers: IntArray, geometry: Geometry, grid: Geometry) -> IntArray:
    """Return a map (z, y, x) of numbered objects on a parallel grid.

    Unlike in `resample_labels`, only their union is interpolated, so thousands take no longer than
    one. A voxel inside it goes to the nearest object.
    """
    weights = grid_weights(geometry, grid)
    nearest = numbers[np.ix_(*(matrix.argmax(axis=1) for matrix in weights))]
    widened = np.where(nearest > 0, nearest, scipy.ndimage.maximum_filter(nearest, size=3))
    return np.where(interpolate(numbers > 0, weights) >= 0.5, widened, 0)


def resample_mask(mask: Array, geometry: Geometry, grid: Geometry) -> BoolArray:
    """Return a mask (z, y, x) on a parallel grid by `MASK_RULE`, which preserves its volume.

    It needs an empty border one kernel wide, because its ends are repeated. Anything outside the
    grid is lost.
    """
    require_geometry(mask, geometry)
    if not mask.any():
        return np.zeros(grid.shape, bool)
    share = apply_weights(mask, grid_weights(geometry, grid))
    volume_mm3 = float((mask * voxel_volumes_mm3(geometry)).sum())
    # The grid's slices may be uneven, so those that the mask lies in count.
    slice_shares = share.sum(axis=(1, 2)) + _MIN_WEIGHT
    voxel_mm3 = np.average(voxel_volumes_mm3(grid).ravel(), weights=slice_shares)
    # Halves are rounded up, despite rounding errors.
    count = int(volume_mm3 / voxel_mm3 + 0.5 + 1e-9)
    return highest_voxels(share, max(1, count))


def voxel_volumes_mm3(geometry: Geometry) -> FloatArray:
    """Return each slice's voxel volume, (z, 1, 1), to multiply with a mask."""
    axis_z, axis_y, axis_x = geometry.axes
    return (axis_z.extents_mm * axis_y.spacing_mm * axis_x.spacing_mm)[:, None, None]


def highest_voxels(share: FloatArray, count: int) -> BoolArray:
    """Return the mask of the `count` voxels with the highest `share`; voxels at 0 never count.

    Of equal voxels, those nearer to the centroid come first, and then those with a lower index.
    """
    # Rounded, so that ties are the same on every machine.
    share = np.round(share, 9)
    flat_index = np.flatnonzero(share.ravel() > 0)
    values = share.ravel()[flat_index]
    coordinates = np.stack(np.unravel_index(flat_index, share.shape))
    centroid = (coordinates * values).sum(axis=1, keepdims=True) / values.sum()
    squared_distance = np.round(((coordinates - centroid) ** 2).sum(axis=0), 6)
    # `lexsort` sorts by its last key first.
    order = np.lexsort((flat_index, squared_distance, -values))
    mask = np.zeros(share.shape, bool)
    mask.ravel()[flat_index[order[:count]]] = True
    return mask


def grid_weights(geometry: Geometry, grid: Geometry) -> list[FloatArray]:
    """Return the `axis_weights` of z, y and x that take an array to a parallel grid."""
    triples = zip(geometry.axes, geometry.positions_of(grid), grid.spacing_mm, strict=True)
    return [axis_weights(axis, positions, spacing_mm) for axis, positions, spacing_mm in triples]


def axis_weights(axis: GridAxis, positions_mm: ArrayLike, spacing_mm: float) -> FloatArray:
    """Return the matrix that resamples one axis to positions with this spacing.

    Upsampling interpolates linearly. Downsampling averages with a triangular kernel against
    aliasing, except in voxels that are thicker than the new ones, and where it reaches no voxel.

    Returns:
        (positions, voxels); each row sums to 1. Far beyond an end, only the voxel there counts.
    """
    positions = np.asarray(positions_mm, float)
    is_upsampling = axis.spacing_mm >= spacing_mm * (1 - 1e-6)
    if is_upsampling:
        return linear_weights(axis, positions)
    distance_mm = np.abs(positions[:, None] - axis.centers_mm[None, :])
    triangle = np.clip(1 - distance_mm / spacing_mm, 0, None) * axis.extents_mm
    total = triangle.sum(axis=1, keepdims=True)
    reaches_none = total[:, 0] <= _MIN_WEIGHT
    is_linear = reaches_none | (axis.extents_mm[axis.nearest(positions)] > spacing_mm)
    weights: FloatArray = triangle / total.clip(min=_MIN_WEIGHT)
    weights[is_linear] = linear_weights(axis, positions[is_linear])
    return weights


def linear_weights(axis: GridAxis, positions_mm: FloatArray) -> FloatArray:
    """Return the weights (positions, voxels) of linear interpolation between voxels' centres.

    In a gap of the series, only the nearest voxel counts.
    """
    if len(axis) == 1:
        return np.ones((len(positions_mm), 1))
    # A position lies `fraction` of the way from the voxel `left` to the next. Beyond an end, the
    # clips give all weight to the outermost voxel.
    left = np.searchsorted(axis.centers_mm, positions_mm, side="right") - 1
    left = np.clip(left, 0, len(axis) - 2)
    step_mm = axis.centers_mm[left + 1] - axis.centers_mm[left]
    fraction = np.clip((positions_mm - axis.centers_mm[left]) / step_mm, 0, 1)

    is_in_gap = are_gaps(step_mm, axis.spacing_mm)
    is_on_voxel = np.abs(fraction - np.round(fraction)) < 1e-7
    fraction = np.where(is_in_gap | is_on_voxel, np.round(fraction), fraction)

    weights = np.zeros((len(positions_mm), len(axis)))
    rows = np.arange(len(positions_mm))
    weights[rows, left] = 1 - fraction
    weights[rows, left + 1] += fraction
    return weights


def apply_weights(array: Array, weights: Sequence[FloatArray]) -> FloatArray:
    """Return an array (z, y, x) on another grid, as float64, given its `grid_weights`."""
    weights_z, weights_y, weights_x = weights
    # A voxel counts for two or three new ones, so nearly all weights are 0.
    sparse_y = _as_sparse(weights_y)
    sparse_x = _as_sparse(weights_x)
    planes = np.empty((len(array), len(weights_y), len(weights_x)))
    # Slice by slice, the numbers stay in the processor's cache.
    for index, plane in enumerate(array):
        new_rows = sparse_y @ plane.astype(np.float64)
        planes[index] = (sparse_x @ new_rows.T).T
    resampled: FloatArray = np.tensordot(weights_z, planes, axes=1)
    return resampled


def _coarsened(axis: GridAxis, spacing_mm: float, anchor_mm: float) -> GridAxis:
    """Return larger voxels, in line with an anchor, as far as their centres are in an axis."""
    first = math.ceil((axis.lower_mm[0] - anchor_mm) / spacing_mm)
    stop = math.ceil((axis.upper_mm[-1] - anchor_mm) / spacing_mm)
    if spacing_mm <= axis.spacing_mm * _SAME_SPACING_RATIO or stop == first:
        return axis
    return GridAxis.regular(stop - first, spacing_mm, first_mm=anchor_mm + first * spacing_mm)


def _overlap_weights(axis: GridAxis, new: GridAxis) -> FloatArray:
    """Return the share (new voxels, voxels) that each voxel has of a new one's length."""
    if new is axis:
        return np.eye(len(axis))
    upper_mm = np.minimum(new.upper_mm[:, None], axis.upper_mm)
    lower_mm = np.maximum(new.lower_mm[:, None], axis.lower_mm)
    overlaps_mm = (upper_mm - lower_mm).clip(min=0)
    weights: FloatArray = overlaps_mm / overlaps_mm.sum(axis=1, keepdims=True)
    return weights


def _multiply_along(
    array: NDArray[np.float32], matrix: scipy.sparse.csr_array | None, axis: int
) -> NDArray[np.float32]:
    """Return an array with one axis multiplied by a matrix. None stands for the identity."""
    if matrix is None:
        return array
    lines = np.moveaxis(array, axis, 0)
    new_lines: NDArray[np.float32] = matrix @ lines.reshape(len(lines), -1)
    return np.moveaxis(new_lines.reshape(-1, *lines.shape[1:]), 0, axis)


def _largest_share(labels: IntArray, weights: Sequence[FloatArray]) -> IntArray:
    """Return the labels of `resample_labels`. Each is only interpolated in its own box."""
    shape = [len(matrix) for matrix in weights]
    winner = np.zeros(shape, labels.dtype)
    largest = np.zeros(shape, np.float32)
    foreground = np.zeros(shape, np.float32)
    for label, box in enumerate(scipy.ndimage.find_objects(labels), start=1):
        if box is None:
            continue
        columns = [matrix[:, side] for matrix, side in zip(weights, box, strict=True)]
        reached = tuple(_span(matrix.any(axis=1)) for matrix in columns)
        parts = [matrix[side] for matrix, side in zip(columns, reached, strict=True)]
        share = interpolate(labels[box] == label, parts)
        np.copyto(winner[reached], label, where=share > largest[reached])
        np.maximum(largest[reached], share, out=largest[reached])
        foreground[reached] += share
    winner[largest < 1 - foreground] = 0
    return winner


def _span(is_needed: ArrayLike) -> slice:
    """Return the range from the first to the last true entry; if there is none, the first entry."""
    indices = np.flatnonzero(is_needed).tolist() or [0]
    return slice(indices[0], indices[-1] + 1)


def _is_identity(matrix: FloatArray) -> bool:
    num_rows, num_columns = matrix.shape
    return num_rows == num_columns and np.array_equal(matrix, np.eye(num_rows))


def _as_sparse(weights: FloatArray) -> scipy.sparse.csr_array:
    # SciPy's own search for the entries takes several times as long.
    entries = np.flatnonzero(weights != 0)
    rows, columns = np.unravel_index(entries, weights.shape)
    row_starts = rows.searchsorted(np.arange(len(weights) + 1))
    return scipy.sparse.csr_array((weights[rows, columns], columns, row_starts), weights.shape)


def _measured_share(is_padding: BoolArray, weights: Sequence[FloatArray]) -> FloatArray:
    """Return the share of each new voxel (z, y, x) that doesn't come from padding.

    A single slice stands for all, and gives a single slice.
    """
    weights_z, weights_y, weights_x = weights
    if len(is_padding) == 1:
        weights_z = np.ones((1, 1))
    return apply_weights(~is_padding, [weights_z, weights_y, weights_x])


def _fill_uncovered_planes(image: FloatArray, is_inside: Sequence[BoolArray]) -> FloatArray:
    """Return an image (z, y, x) with uncovered planes copied from the nearest covered ones.

    `is_inside` says which slices, which rows and which columns are covered.
    """
    for axis, is_covered in enumerate(is_inside):
        covered = np.flatnonzero(is_covered)
        if len(covered) == 0:
            return np.zeros_like(image)
        if len(covered) < len(is_covered):
            nearest = nearest_index(np.arange(len(is_covered)), covered)
            image = np.take(image, covered[nearest], axis=axis)
    return image


def _fill_uncovered_voxels(image: FloatArray, coverage: BoolArray) -> FloatArray:
    """Return an image (z, y, x) with every uncovered voxel copied from the nearest covered one.

    The given array may change.
    """
    if coverage.all():
        return image
    if not coverage.any():
        return np.zeros_like(image)
    # Most scanners measure the same circle in every slice. The nearest voxel is then in the slice.
    circle = np.asarray(coverage.any(axis=0))
    is_scanned = np.asarray(coverage.any(axis=(1, 2)))
    if (coverage[is_scanned] == circle).all():
        rows, columns = _nearest_covered(circle)[:, ~circle]
        image[:, ~circle] = image[:, rows, columns]
        return _fill_uncovered_planes(image, [is_scanned])
    slices, rows, columns = _nearest_covered(coverage)
    return np.asarray(image[slices, rows, columns])


def _nearest_covered(coverage: BoolArray) -> NDArray[np.int32]:
    """Return the index of the covered voxel nearest to each voxel: (axis, *coverage.shape)."""
    indices: NDArray[np.int32] = scipy.ndimage.distance_transform_edt(
        ~coverage, return_distances=False, return_indices=True
    )
    return indices
