"""Dilate and erode the mask of a whole scan.

The results are those of SciPy's `binary_dilation`, `binary_erosion` and `maximum_filter`, which a
test checks. On millions of voxels, those take up to ten times as long.
"""

import math
from collections.abc import Sequence

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from quorum.core.arrays import BoolArray, FloatArray


def dilate(mask: BoolArray, steps: int) -> BoolArray:
    """Return a mask grown by `steps` voxels; each step adds the neighbours that share a face."""
    for _ in range(steps):
        grown = mask.copy()
        for axis in range(mask.ndim):
            planes = np.moveaxis(mask, axis, 0)
            grown_planes = np.moveaxis(grown, axis, 0)
            grown_planes[1:] |= planes[:-1]
            grown_planes[:-1] |= planes[1:]
        mask = grown
    return mask


def erode(mask: BoolArray, steps: int) -> BoolArray:
    """Return a mask without its outer layers. The array's own border doesn't erode it."""
    return ~dilate(~mask, steps)


def maximum_in_cube(values: FloatArray, radius: int) -> FloatArray:
    """Return for each voxel the highest value that is at most `radius` away along each axis."""
    for axis in range(values.ndim):
        planes = np.moveaxis(values, axis, 0)
        values = values.copy()
        highest = np.moveaxis(values, axis, 0)
        for step in range(1, radius + 1):
            np.maximum(highest[step:], planes[:-step], out=highest[step:])
            np.maximum(highest[:-step], planes[step:], out=highest[:-step])
    return values


def dilate_by_ball(mask: BoolArray, radius_mm: float, spacing_mm: Sequence[float]) -> BoolArray:
    """Return the voxels within a distance of a mask. It suits a radius of a few voxels."""
    reaches = [int(radius_mm / step_mm) for step_mm in spacing_mm]
    padded = np.pad(mask, [(reach, reach) for reach in reaches])
    shifted = sliding_window_view(padded, mask.shape)
    grown = mask.copy()
    for shift in np.ndindex(shifted.shape[: mask.ndim]):
        if math.hypot(*np.subtract(shift, reaches) * spacing_mm) <= radius_mm:
            grown |= shifted[shift]
    return grown
