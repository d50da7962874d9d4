"""The shape of a crop, and the levels of a U-Net for it. All triples are along z, y and x."""

from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from quorum.config.types import Shape
from quorum.core.arrays import FloatArray

# ASSUME: an axis is halved while at least 4 voxels remain, and its spacing is less than twice the
# smallest (Isensee 2021, nnU-Net, doi 10.1038/s41592-020-01008-z).
MIN_SIDE_VOX = 4
_MAX_SPACING_RATIO = 2
_NUM_TRIED_CROPS = 500


class UNetTopology(NamedTuple):
    """The levels of a U-Net."""

    strides: list[Shape]
    """From each level to the next coarser one."""
    kernels: list[Shape]
    """Of each level: 1 along an axis whose voxels are still much longer than the others."""

    @property
    def divisors(self) -> Shape:
        """What the sides of a crop must be multiples of."""
        return as_shape(np.prod([(1, 1, 1), *self.strides], axis=0))


def plan_levels(crop_vox: ArrayLike, spacing_mm: ArrayLike) -> UNetTopology:
    """Return as many levels as a crop allows, by nnU-Net's rule."""
    sides_vox = np.array(crop_vox, float)
    spacing = np.array(spacing_mm, float)
    is_extended = sides_vox > 1
    has_kernel = np.zeros(3, bool)
    strides: list[Shape] = []
    kernels: list[Shape] = []
    while True:
        is_long = sides_vox >= 2 * MIN_SIDE_VOX
        is_halved = is_long & (spacing < _MAX_SPACING_RATIO * spacing[is_long].min(initial=np.inf))
        # A single axis is only worth another level if it is clearly long.
        is_worthwhile = is_halved.sum() > 1 or (sides_vox[is_halved] >= 3 * MIN_SIDE_VOX).any()
        if not is_worthwhile:
            return UNetTopology(strides, [*kernels, as_shape(np.where(is_extended, 3, 1))])
        has_kernel |= is_extended & (spacing < _MAX_SPACING_RATIO * spacing[is_extended].min())
        stride = np.where(is_halved, 2, 1)
        kernels.append(as_shape(np.where(has_kernel, 3, 1)))
        strides.append(as_shape(stride))
        sides_vox = np.ceil(sides_vox / stride)
        spacing = spacing * stride


def widest_crop(shape_vox: ArrayLike, spacing_mm: ArrayLike, max_voxels: float) -> FloatArray:
    """Return the largest crop [voxels] with equal sides in mm and at most `max_voxels`.

    A side stops growing at the border of an image of `shape_vox`. The sides aren't rounded.
    """
    shape = np.array(shape_vox, float)
    spacing = np.array(spacing_mm, float)
    sides_mm = np.geomspace(spacing.min(), (shape * spacing).max(), _NUM_TRIED_CROPS)
    crops_vox = np.clip(sides_mm[:, None] / spacing, 1, shape)  # (crop, 3), growing
    widest: FloatArray = crops_vox[np.prod(crops_vox, axis=1) <= max_voxels][-1]
    return widest


def nearest_multiples(sides_vox: ArrayLike, divisors: ArrayLike) -> Shape:
    """Return each side rounded to a multiple of its divisor; at least to the divisor itself."""
    return as_shape(np.rint(np.asarray(sides_vox) / np.asarray(divisors)).clip(min=1) * divisors)


def next_multiples(sides_vox: ArrayLike, divisors: ArrayLike) -> Shape:
    """Return each side rounded up to a multiple of its divisor."""
    return as_shape(np.ceil(np.asarray(sides_vox) / np.asarray(divisors)) * divisors)


def as_shape(values: ArrayLike) -> Shape:
    """Return three numbers as a tuple of integers."""
    z, y, x = (int(value) for value in np.asarray(values))
    return z, y, x
