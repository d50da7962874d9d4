"""Linear interpolation at displaced voxels, with its exact gradient, which ITK doesn't give."""

from collections.abc import Sequence

import numpy as np

from quorum.core.arrays import Array, FloatArray


class DisplacedVoxels:
    """The points to which the voxels of a grid have moved. Beyond the grid, its border repeats.

    Args:
        shifts_vox: (axis, z, y, x), along each of `axes`.
        axes: The array's axes that have more than one voxel.
    """

    def __init__(self, shifts_vox: FloatArray, axes: Sequence[int]) -> None:
        shape = shifts_vox.shape[1:]
        strides = (shape[1] * shape[2], shape[2], 1)
        indices = np.indices(shape, np.float32, sparse=True)
        self._first_corner = np.zeros(shape, np.intp)
        self._corner_offsets = [0]
        self._fractions = []
        self._is_inside = []
        for axis, shift_vox in zip(axes, shifts_vox, strict=True):
            position = indices[axis] + shift_vox
            inside = position.clip(0, shape[axis] - 1)
            below = np.floor(inside).clip(max=shape[axis] - 2)
            self._is_inside.append(inside == position)
            self._fractions.append(inside - below)
            self._first_corner += below.astype(np.int32) * np.int32(strides[axis])
            self._corner_offsets += [offset + strides[axis] for offset in self._corner_offsets]

    def corners(self, array: Array) -> list[Array]:
        """Return an array's values (z, y, x) at each corner of the cell around each point."""
        flat = array.ravel()
        return [flat[offset:].take(self._first_corner) for offset in self._corner_offsets]

    def interpolate(self, corners: Sequence[FloatArray]) -> tuple[FloatArray, list[FloatArray]]:
        """Return the value between some `corners`, and its slope along each axis [1/voxel].

        The corners are overwritten.
        """
        slopes: list[list[FloatArray]] = []
        # Neighbours in the list differ along the first axis that is left, so each round halves it.
        for fraction in self._fractions:
            for index, values in enumerate(slopes):
                slopes[index], _ = _blend_pairs(values, fraction)
            corners, differences = _blend_pairs(corners, fraction)
            slopes.append(differences)
        pairs = zip(slopes, self._is_inside, strict=True)
        return corners[0], [slope * is_inside for (slope,), is_inside in pairs]


def _blend_pairs(
    values: Sequence[FloatArray], fraction: FloatArray
) -> tuple[list[FloatArray], list[FloatArray]]:
    """Return a point on the line through each two arrays, and their difference, in their place."""
    lower, upper = list(values[::2]), list(values[1::2])
    for below, above in zip(lower, upper, strict=True):
        above -= below
        below += fraction * above
    return lower, upper
