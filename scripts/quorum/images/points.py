"""Locations in a patient."""

from typing import TypeAlias

from quorum.core.arrays import FloatArray

Point: TypeAlias = tuple[float, float, float]
"""x, y and z in LPS [mm]."""


def rounded_point(point_lps_mm: FloatArray) -> Point:
    """Return a point to the micrometre, as tables show it."""
    x, y, z = (round(float(value), 3) for value in point_lps_mm)
    return x, y, z
