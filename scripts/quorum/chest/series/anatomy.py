"""Find the lungs and the spine roughly, to notice a wrong orientation or shape."""

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from quorum.chest.series.plausibility import SAMPLE_STEP_VOX
from quorum.core.arrays import BoolArray, IntArray
from quorum.images.geometry import Geometry, flip_array

_LUNG_BELOW_HU = -500
_GAS_BELOW_HU = -950
_BODY_ABOVE_HU = -200
# ASSUME: lung has at least 8 mm of the body in front of it and behind it. The foam in the table,
# which is as dense as lung, has less (choice).
_MIN_WALL_MM = 8.0
MIN_LUNG_ML = 200.0
"""Less than this are no lungs."""
_LUNG_EXTENT_SHARE = 0.2
"""The lungs reach as far as the planes that have this share of their largest cross-section."""
# ASSUME: whole lungs are at least half as tall as wide, and at most 380 mm tall (chosen on 22
# public series, in which they are 0.72 to 1.05 times as tall as wide, and up to 260 mm).
_MIN_HEIGHT_PER_WIDTH = 0.5
_MAX_HEIGHT_MM = 380.0
# ASSUME: a chest is turned around if, between its lungs, the front has three times the bone of the
# back, and at least 2 ml (in the same series, the front has up to 1.7 times as much).
_BONE_ABOVE_HU = 500
_MIN_FRONT_PER_BACK_BONE = 3.0
_MIN_BONE_ML = 2.0
_SPINE_HALF_WIDTH_MM = 25.0
_SPINE_RANGE = (0.33, 0.8)
"""Where the spine is behind the middle of the lungs, in halves of their depth."""

SHAPE_IN_DOUBT = (
    "Sizes are in doubt: the lungs have an implausible shape, so the file's voxel spacing may be "
    "wrong."
)
SPINE_IN_FRONT = (
    "The side is unknown: the spine seems to be in front, so the file's orientation may be wrong, "
    "and left and right may be swapped."
)


class RoughChest:
    """A coarse view of a CT, with axes to the head, the back and the left.

    Args:
        hu: (z, y, x).
        geometry: That of an axial array.
    """

    def __init__(self, hu: NDArray[np.int16], geometry: Geometry) -> None:
        step = SAMPLE_STEP_VOX
        self._hu = flip_array(hu, geometry.canonical_flips())[::step, ::step, ::step]
        self._spacing_mm = step * np.array(geometry.spacing_mm)
        is_air = air_in_body(self._hu, row_spacing_mm=self._spacing_mm[1])
        is_lung = is_air & (self._hu >= _GAS_BELOW_HU)
        self._has_lungs = self._to_ml(int(is_lung.sum())) >= MIN_LUNG_ML
        self._slices = _planes_with_lung(is_lung, summed_axes=(1, 2))
        self._rows = _planes_with_lung(is_lung, summed_axes=(0, 2))
        self._columns = _planes_with_lung(is_lung, summed_axes=(0, 1))

    def has_impossible_shape(self) -> bool:
        """Return whether no lungs have this shape, which suggests a wrong spacing.

        They are too tall, or too flat although the scan cuts off neither their top nor their base.
        """
        if not self._has_lungs:
            return False
        slice_mm, _, column_mm = self._spacing_mm
        height_mm = len(self._slices) * slice_mm
        width_mm = (np.ptp(self._columns) + 1) * column_mm
        are_whole = self._slices[0] > 0 and self._slices[-1] < len(self._hu) - 1
        is_too_flat = are_whole and height_mm < _MIN_HEIGHT_PER_WIDTH * width_mm
        return bool(is_too_flat or height_mm > _MAX_HEIGHT_MM)

    def has_spine_in_front(self) -> bool:
        """Return whether much more bone lies between the lungs at the front than at the back.

        The spine belongs at the back, so the file's directions are then probably wrong.
        """
        if not self._has_lungs:
            return False
        _, num_rows, num_columns = self._hu.shape
        from_middle_mm = (np.arange(num_columns) - _middle(self._columns)) * self._spacing_mm[2]
        between_lungs = self._hu[self._slices][:, :, np.abs(from_middle_mm) < _SPINE_HALF_WIDTH_MM]
        bone_per_row = (between_lungs > _BONE_ABOVE_HU).sum(axis=(0, 2))

        # From -1 at the front of the lungs to 1 at their back.
        depths = (np.arange(num_rows) - _middle(self._rows)) / ((np.ptp(self._rows) + 1) / 2)
        nearest, farthest = _SPINE_RANGE
        is_spine_row = (depths > nearest) & (depths < farthest)
        back_ml = self._to_ml(bone_per_row[is_spine_row].sum())
        is_mirrored_spine_row = (-depths > nearest) & (-depths < farthest)
        front_ml = self._to_ml(bone_per_row[is_mirrored_spine_row].sum())
        return front_ml > max(_MIN_BONE_ML, _MIN_FRONT_PER_BACK_BONE * back_ml)

    def _to_ml(self, num_voxels: int) -> float:
        return float(num_voxels * self._spacing_mm.prod() / 1000)


def air_in_body(hu: NDArray[np.int16], row_spacing_mm: float) -> BoolArray:
    """Return which voxels of some slices (z, y, x) are lung or gas inside the body.

    Such a voxel has at least `_MIN_WALL_MM` of body on both sides along y.
    """
    body_before_mm = np.cumsum(hu > _BODY_ABOVE_HU, axis=1, dtype=np.int16) * row_spacing_mm
    body_after_mm = body_before_mm[:, -1:] - body_before_mm
    is_enclosed: BoolArray = np.minimum(body_before_mm, body_after_mm) >= _MIN_WALL_MM
    return is_enclosed & (hu < _LUNG_BELOW_HU)


def _planes_with_lung(is_lung: BoolArray, summed_axes: Sequence[int]) -> IntArray:
    """Return the ascending indices, along the remaining axis, that the lungs reach."""
    counts = is_lung.sum(axis=tuple(summed_axes))
    return np.flatnonzero(counts >= _LUNG_EXTENT_SHARE * counts.max())


def _middle(indices: IntArray) -> float:
    """Return the position half-way between the first and the last of ascending indices (n,)."""
    return float(indices[0] + indices[-1]) / 2
