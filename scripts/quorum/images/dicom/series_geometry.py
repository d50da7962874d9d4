"""Geometry of a stack of CT slices, only from ImagePositionPatient and ImageOrientationPatient.

SliceThickness is never used: it differs from the spacing in 334 of LIDC-IDRI's 1018 series.
Positions along a stack are distances in mm along `slice_direction`, the slices' normal pointing
towards +z (DICOM PS3.3 C.7.6.2.1.1).
"""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import TypeAlias

import numpy as np

from quorum.core.arrays import FloatArray
from quorum.images.dicom.files import SliceHeader
from quorum.images.geometry import MAX_SLICE_OFFSET, GridAxis

Orientation: TypeAlias = Sequence[float]
"""ImageOrientationPatient: the LPS unit vector along a row, then that along a column."""

# ASSUME: slices tilted by more than 30 degrees against the patient's axis aren't axial, because
# gantries don't tilt further.
MAX_OFF_AXIS_DEG = 30.0
# Direction cosines this close differ only by rounding.
COSINE_TOLERANCE = 1e-3

# ASSUME: two slices less than 0.05 mm apart have the same position (LIDC-IDRI's smallest spacing is
# 0.45 mm, and positions are written with two decimals or more).
SAME_POSITION_MM = 0.05


@dataclass(frozen=True)
class OrderedSlices:
    """Slices in order, one per position.

    Attributes:
        headers: The slices, in ascending z.
        direction: (3,), the LPS unit vector of increasing slice index.
        axis: The slices' positions and extents along `direction`.
        num_missing: Slices missing within the stack.
        num_uneven: Steps that are neither the spacing nor a multiple of it.
        tilt_deg: The angle between the stack and the slices' normal.
        drift_mm: The largest in-plane shift of a slice from the straight line through the stack.
    """

    headers: list[SliceHeader]
    direction: FloatArray
    axis: GridAxis
    num_missing: int
    num_uneven: int
    tilt_deg: float
    drift_mm: float

    @property
    def z_mm(self) -> FloatArray:
        """The z of each slice's first pixel, (n,), by which annotations name a slice."""
        return np.array([header.position_lps_mm[2] for header in self.headers])

    @property
    def rise(self) -> float:
        """How much z grows per mm along the slices' normal."""
        z_mm = self.z_mm
        return float((z_mm[-1] - z_mm[0]) / np.ptp(self.axis.centers_mm))

    def shifts_px(self) -> FloatArray:
        """Return each slice's shift against the first, in rows and columns: (n, 2)."""
        first = self.headers[0]
        positions_mm = _positions_lps_mm(self.headers)
        right, down = np.reshape(first.orientation, (2, 3))
        shifts_mm: FloatArray = (positions_mm - positions_mm[0]) @ np.column_stack([down, right])
        shifts_px: FloatArray = shifts_mm / first.pixel_spacing_mm
        return shifts_px


def make_stack(headers: list[SliceHeader], max_deviation: float) -> OrderedSlices:
    """Measure the positions of slices.

    Args:
        headers: The slices of a `SliceSelection`.
        max_deviation: Steps that deviate from the median by up to this share are even.
    """
    direction = slice_direction(headers[0].orientation)
    positions_mm = _positions_lps_mm(headers)
    axis = GridAxis.uneven(positions_mm @ direction)
    num_missing, num_uneven = count_steps(np.diff(axis.centers_mm) / axis.spacing_mm, max_deviation)
    tilt_deg, drift_mm = tilt_and_drift(positions_mm, direction)
    return OrderedSlices(
        headers=headers,
        direction=direction,
        axis=axis,
        num_missing=num_missing,
        num_uneven=num_uneven,
        tilt_deg=tilt_deg,
        drift_mm=drift_mm,
    )


def slice_direction(orientation: Orientation) -> FloatArray:
    """Return the LPS unit vector (3,) normal to the slices, pointing towards +z."""
    normal: FloatArray = np.cross(orientation[:3], orientation[3:])
    normal = normal / np.linalg.norm(normal)
    upward: FloatArray = normal if normal[2] >= 0 else -normal
    return upward


def off_axis_deg(orientation: Orientation) -> float:
    """Return the angle between the slices' normal and the patient's axis."""
    return math.degrees(math.acos(min(1.0, float(slice_direction(orientation)[2]))))


def positions_along_normal(slices: Sequence[SliceHeader]) -> FloatArray:
    """Return the positions (n,) of parallel slices along their `slice_direction` [mm]."""
    along_normal_mm: FloatArray = _positions_lps_mm(slices) @ slice_direction(slices[0].orientation)
    return along_normal_mm


def why_not_axial(orientation: Orientation) -> str | None:
    """Return why an orientation isn't axial; None if it is."""
    vectors = np.reshape(orientation, (2, 3))
    if not np.all(np.abs(vectors @ vectors.T - np.eye(2)) < 2 * COSINE_TOLERANCE):
        return f"bad orientation: {tuple(orientation)} are not orthogonal unit vectors"
    angle_deg = off_axis_deg(orientation)
    if angle_deg > MAX_OFF_AXIS_DEG:
        return (
            f"not axial: its slices are tilted by {angle_deg:.1f} degrees against the patient's "
            f"axis, at most {MAX_OFF_AXIS_DEG:.0f} expected"
        )
    return None


def perpendicular_directions(right: FloatArray, down: FloatArray) -> tuple[FloatArray, FloatArray]:
    """Return two nearly perpendicular vectors (3,) as exactly perpendicular unit vectors."""
    right = right / np.linalg.norm(right)
    down = down - (down @ right) * right
    return right, down / np.linalg.norm(down)


def count_steps(ratios: FloatArray, max_deviation: float) -> tuple[int, int]:
    """Return how many slices are missing, and how many steps are uneven.

    A step of about k times the median, for k of 2 or more, isn't uneven: it lacks k - 1 slices.

    Args:
        ratios: Each step divided by the median step.
        max_deviation: Ratios that deviate from 1 by up to this are even.
    """
    multiples = np.rint(ratios)
    is_even = np.abs(ratios - 1) <= max_deviation
    is_multiple = (multiples >= 2) & (np.abs(ratios - multiples) <= MAX_SLICE_OFFSET)
    num_missing = int((multiples[is_multiple] - 1).sum())
    num_uneven = int((~is_even & ~is_multiple).sum())
    return num_missing, num_uneven


def tilt_and_drift(positions_mm: FloatArray, direction: FloatArray) -> tuple[float, float]:
    """Return a stack's tilt and drift, from a straight line fitted to its slices' positions.

    Args:
        positions_mm: Each slice's first pixel in LPS, (n, 3).
        direction: The slices' unit normal, (3,).

    Returns:
        The angle between the line and the normal [degrees], and the largest in-plane distance of
        a slice from the line [mm].
    """
    along_mm = positions_mm @ direction
    across_mm = positions_mm - np.outer(along_mm, direction)
    along_mm = along_mm - along_mm.mean()
    across_mm = across_mm - across_mm.mean(axis=0)
    # By least squares, how far the slices move in plane per mm along the normal: (3,).
    slope = along_mm @ across_mm / (along_mm @ along_mm)
    residuals_mm = across_mm - np.outer(along_mm, slope)
    drift_mm = np.linalg.norm(residuals_mm, axis=1).max()
    return math.degrees(math.atan(np.linalg.norm(slope))), float(drift_mm)


def _positions_lps_mm(headers: Iterable[SliceHeader]) -> FloatArray:
    """Return the position of each slice's first pixel, (n, 3)."""
    return np.array([header.position_lps_mm for header in headers])
