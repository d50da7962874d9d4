"""By how much two measurements of an unchanged nodule's volume can differ.

All figures are published ones, of other programs: Quorum's network hasn't been measured on repeated
scans.
"""

import math

import numpy as np

from quorum_ct_reader.follow_up.volumes import Reconstruction

# ASSUME: in scans repeated with equal thin slices, solid nodules' volumes differ by up to 25.6 %
# below 8 mm and 17.1 % above: the worst of six programs (de Hoop 2009, doi
# 10.1007/s00330-008-1229-x).
_SMALL_BELOW_MM = 8.0
_SMALL_SOLID_LIMIT = 0.256
_LARGE_SOLID_LIMIT = 0.171
# ASSUME: those of subsolid nodules differ by up to 35.4 % (Scholten 2015, doi
# 10.1007/s00330-014-3478-1).
_SUBSOLID_LIMIT = 0.354
# ASSUME: with unlike reconstructions, even at one resolution, volumes vary at least as much as
# QIBA's profile for small nodules allows (doi 10.1148/QIBA/20231219). Its coefficients of variation
# are quoted from memory, and weren't checked against the original.
_QIBA_VARIATION_BY_DIAMETER_MM = {6: 0.29, 7: 0.23, 8: 0.19, 9: 0.16, 10: 0.14, 11: 0.12, 12: 0.11}
_LIMIT_PER_DEVIATION = 1.96 * math.sqrt(2)
"""From one measurement's standard deviation to the 95 % limit of the difference of two."""


def error_limit(
    diameter_mm: float, texture: str | None, earlier: Reconstruction, later: Reconstruction
) -> float:
    """Return the relative change of volume that 95 % of unchanged nodules stay below.

    Args:
        diameter_mm: The nodule's, in the scan where it is smaller.
        texture: `solid`, `part-solid` or `ground glass`. None is taken as solid.
        earlier: The reconstruction of one scan, before its resolution was matched.
        later: That of the other.
    """
    limit = _repeat_limit(diameter_mm, texture)
    if not earlier.is_like(later):
        limit = max(limit, _qiba_limit(diameter_mm))
    thickness_mm = max(earlier.slice_thickness_mm, later.slice_thickness_mm)
    return math.hypot(limit, _slicing_limit(diameter_mm, thickness_mm))


def _repeat_limit(diameter_mm: float, texture: str | None) -> float:
    """Return the relative limit of volume change between two scans of like reconstruction."""
    if texture not in (None, "solid"):
        return _SUBSOLID_LIMIT
    return _SMALL_SOLID_LIMIT if diameter_mm < _SMALL_BELOW_MM else _LARGE_SOLID_LIMIT


def _qiba_limit(diameter_mm: float) -> float:
    """Return QIBA's relative limit of volume change, for scans of unlike reconstruction."""
    diameters_mm, variations = zip(*_QIBA_VARIATION_BY_DIAMETER_MM.items(), strict=True)
    return _LIMIT_PER_DEVIATION * float(np.interp(diameter_mm, diameters_mm, variations))


def _slicing_limit(diameter_mm: float, thickness_mm: float) -> float:
    """Return the relative limit of volume change due to where the slices happen to cut a ball.

    A ball's volume, summed from about n sections, has a relative deviation of 1 / (√10 n²):
    Cavalieri's estimator. The source (Matérn 1989, J Microsc 153, 269) is quoted from memory. A
    test checks the formula on simulated balls; for real slices, it is only a model.
    """
    num_slices = diameter_mm / thickness_mm
    return _LIMIT_PER_DEVIATION / (math.sqrt(10) * num_slices**2)
