"""Whole series as arrays on regular axes, in the order of an axial scan."""

from dataclasses import replace
from typing import NamedTuple, TypeVar

import numpy as np
from numpy.typing import NDArray

from quorum.core.arrays import Array, BoolArray
from quorum.images.even_slices import EvenSlices, even_slices
from quorum.images.geometry import Geometry
from quorum.images.orientation import upright_orientation
from quorum.images.scans import Scan

# ASSUME: even slices may miss the stored ones' extents by 5 % on average. To get there, a step is
# divided into at most four parts, of at least 1 mm (choice: 3 and 5 mm need 1 mm).
_MAX_EXTENT_ERROR = 0.05
_MAX_PARTS = 4
_MIN_PART_MM = 1.0
_Scalar = TypeVar("_Scalar", bound=np.generic)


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
    """Return evenly spaced slices over a scan, fine enough for its masks to keep their volumes.

    A mask on a stored slice fills the even slices within that slice's extent.
    """
    stored = scan.geometry.axes[0]
    candidates = [even_slices(stored)]
    max_parts = min(_MAX_PARTS, int(candidates[0].axis.spacing_mm / _MIN_PART_MM))
    for num_parts in range(2, max_parts + 1):
        if candidates[-1].extent_error <= _MAX_EXTENT_ERROR:
            break
        finer = even_slices(stored, num_parts)
        # Sagittal and coronal stacks are only recognised as such by their thick slices.
        if upright_orientation(even_geometry(scan, finer)) == upright_orientation(scan.geometry):
            candidates.append(finer)
    return min(candidates, key=lambda slices: round(slices.extent_error, 3))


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


def axial_array(array: NDArray[_Scalar], geometry: Geometry) -> NDArray[_Scalar]:
    """Return a view of an array (.., z, y, x) of this geometry that fits `axial_geometry`."""
    # Axes are counted from the end, because others, such as channels, may come first.
    return np.moveaxis(array, [axis - 3 for axis in geometry.axial_order()], [-3, -2, -1])
