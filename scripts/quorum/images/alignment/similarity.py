"""Judge an alignment by other measures than the ones that were optimised."""

import math
from typing import NamedTuple

import numpy as np
import SimpleITK as sitk

from quorum.core.arrays import FloatArray, IntArray
from quorum.images.alignment.volumes import Volume, coarser_grid, limited_grid, voxel_size_mm
from quorum.images.geometry import Geometry

_MAX_VOXELS = 300_000
# With fewer voxels in each cell of the joint histogram, noise would seem to share information.
_VOXELS_PER_CELL = 20
_NUM_BINS = (4, 32)


class Similarity(NamedTuple):
    """How well two images match.

    Attributes:
        mutual_information: Over their mean entropy, where they overlap: 0 for unrelated images, and
            1 if the values of each determine those of the other.
        overlap: The share of the smaller image that lies in the other.
    """

    mutual_information: float
    overlap: float


def similarity(fixed: Volume, moving: Volume, transform: sitk.Transform) -> Similarity:
    """Return how well two images with values from 0 to 1 match after a transform."""
    grid = fixed.geometry
    warped = Volume(moving.on_grid(grid, transform), grid)
    shared_size = np.isfinite(warped.values).mean() * _size(grid)
    # Interpolation smooths noise, which would change the score. So both images are smoothed more.
    coarse = limited_grid(coarser_grid(grid, 2 * voxel_size_mm(grid)), _MAX_VOXELS)
    first, second = (image.averaged_for(coarse).values for image in (fixed, warped))
    is_known = np.isfinite(first + second)
    return Similarity(
        _mutual_information(first[is_known], second[is_known]),
        min(1.0, float(shared_size) / min(_size(grid), _size(moving.geometry))),
    )


def _size(grid: Geometry) -> float:
    """Return a grid's volume [mm³], or in 2D its area [mm²]."""
    return math.prod(len(axis) * axis.spacing_mm for axis in grid.axes if len(axis) > 1)


def _mutual_information(first: FloatArray, second: FloatArray) -> float:
    num_bins = int(np.clip(math.sqrt(first.size / _VOXELS_PER_CELL), *_NUM_BINS))
    rows, columns = (np.rint(values * (num_bins - 1)).astype(int) for values in (first, second))
    counts = np.bincount(rows * num_bins + columns, minlength=num_bins**2).reshape(num_bins, -1)
    entropies = _entropy(counts.sum(axis=0)) + _entropy(counts.sum(axis=1))
    return 2 * (1 - _entropy(counts) / entropies) if entropies else 0.0


def _entropy(counts: IntArray) -> float:
    shares = counts[counts > 0] / counts.sum()
    return float(-(shares * np.log(shares)).sum())
