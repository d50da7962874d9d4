"""Whole series as arrays on regular axes, in the order of an axial scan."""

import math
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from quorum.core.arrays import Array, BoolArray
from quorum.images.even_slices import EvenSlices, even_slices
from quorum.images.geometry import Geometry
from quorum.images.orientation import upright_orientation
from quorum.images.scans import Scan

# ASSUME: on even slices, a mask may move by a sixth of its slice, as beside a missing slice, and by
# 2.5 % on average. To get there, a step is divided into up to four parts of at least 0.5 mm, or
# into more if a slice would otherwise be lost (choice: 1.25 and 2.5 mm need 0.625 mm).
_MAX_MASK_ERROR = 1 / 6
_MAX_MEAN_MASK_ERROR = 0.025
_MAX_PARTS = 4
_MIN_PART_MM = 0.5
_MAX_PARTS_AGAINST_LOSS = 16
# Steps aren't divided beyond 1,024 slices of 512 x 512 pixels.
_MAX_DIVIDED_VOXELS = 1 << 28
_NUM_PHASES = 8
# Positions with one decimal, and the error of their difference.
_MAX_ROUNDING_MM = 0.101


class WholeSeries(NamedTuple):
    """All voxels of a series, on regular axes.

    Attributes:
        values: (z, y, x); HU for CT, otherwise as rescaled by the files.
        coverage: (z, y, x), false where the values mean nothing: in gaps, padding, and outside a
            tilted series' slices.
        geometry: That of both arrays.
    """

    values: Array
    coverage: BoolArray
    geometry: Geometry


def read_series(scan: Scan) -> WholeSeries:
    """Read all of a scan onto its `series_slices`."""
    slices = series_slices(scan)
    values, is_padding = scan.read([(0, length) for length in scan.geometry.shape])
    coverage = ~is_padding[slices.nearest] & slices.is_covered[:, None, None]
    values = slices.interpolate(values, is_padding)
    return WholeSeries(values, coverage, even_geometry(scan, slices))


def series_slices(scan: Scan) -> EvenSlices:
    """Return evenly spaced slices over a scan, on which its masks keep their places and volumes.

    A mask on a stored slice fills the even slices within that slice's extent. Of the grids that are
    tried, this is the coarsest that fits the stored slices, or else the one that fits them best.
    """
    stored = scan.geometry.axes[0]
    best = even_slices(stored)
    if stored.is_even:
        return best
    fine_mm = best.axis.spacing_mm
    steps_mm = np.diff(stored.centers_mm)
    # With rounded positions, as in steps of 0.62 and 0.63 mm, the mean is the true step.
    mean_mm = float(round(steps_mm[np.abs(steps_mm - fine_mm) <= _MAX_ROUNDING_MM].mean(), 6))
    for num_parts in range(1, _MAX_PARTS_AGAINST_LOSS + 1):
        is_too_fine = num_parts > max(1, min(_MAX_PARTS, fine_mm / _MIN_PART_MM))
        if not best.num_lost and (is_too_fine or _excess_error(best) <= 1):
            break
        candidates = [
            even_slices(stored, step_mm / num_parts, phase / _NUM_PHASES)
            for step_mm in dict.fromkeys((fine_mm, mean_mm))
            for phase in range(_NUM_PHASES)
        ]
        suitable = [slices for slices in candidates if num_parts == 1 or _suits(slices, scan)]
        if not suitable:
            break
        best = min([best, *suitable], key=lambda slices: (slices.num_lost, _excess_error(slices)))
    return best


def uneven_slices(scan: Scan | None) -> EvenSlices | None:
    """Return the `series_slices` of a scan; None without a scan, or if they are the stored ones."""
    return series_slices(scan) if scan and not scan.geometry.axes[0].is_even else None


def acquired_geometry(scan: Scan) -> Geometry:
    """Return a regular geometry with a scan's own resolution: its steps are never divided."""
    return even_geometry(scan, even_slices(scan.geometry.axes[0]))


def even_geometry(scan: Scan, slices: EvenSlices) -> Geometry:
    """Return the geometry of a scan on some even slices."""
    _, axis_y, axis_x = scan.geometry.axes
    return replace(scan.geometry, axes=(slices.axis, axis_y, axis_x))


def axial_geometry(geometry: Geometry) -> Geometry:
    """Return a geometry with its axes ordered as in an axial scan.

    Axes are swapped, never resampled; each can still point backwards (`canonical_flips`).
    """
    order = geometry.axial_order()
    return geometry if order == (0, 1, 2) else geometry.transposed(order)


def axial_array[ScalarT: np.generic](
    array: NDArray[ScalarT], geometry: Geometry
) -> NDArray[ScalarT]:
    """Return a view of an array (.., z, y, x) of this geometry that fits `axial_geometry`."""
    # Axes are counted from the end, because others, such as channels, may come first.
    return np.moveaxis(array, [axis - 3 for axis in geometry.axial_order()], [-3, -2, -1])


def _excess_error(slices: EvenSlices) -> float:
    """Return how far masks move on some even slices, as a multiple of what is allowed."""
    errors = slices.mask_errors
    excess = max(errors.max() / _MAX_MASK_ERROR, errors.mean() / _MAX_MEAN_MASK_ERROR)
    return round(float(excess), 2)


def _suits(slices: EvenSlices, scan: Scan) -> bool:
    geometry = even_geometry(scan, slices)
    # Sagittal and coronal stacks are only recognised as such by their thick slices.
    has_same_plane = upright_orientation(geometry) == upright_orientation(scan.geometry)
    return has_same_plane and math.prod(geometry.shape) <= _MAX_DIVIDED_VOXELS
