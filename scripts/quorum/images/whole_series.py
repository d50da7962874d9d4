"""Whole series as arrays on regular axes, in the order of an axial scan."""

from dataclasses import replace
from typing import NamedTuple, TypeVar

import numpy as np
from numpy.typing import NDArray

from quorum.core.arrays import Array, BoolArray, IntArray
from quorum.images.geometry import Axis, Geometry
from quorum.images.scans import Scan

_Scalar = TypeVar("_Scalar", bound=np.generic)


class EvenSlices(NamedTuple):
    """Evenly spaced slices from a scan's first to its last.

    Attributes:
        axis: Their positions.
        nearest: (slices,), the index of the stored slice that is nearest to each.
        is_covered: (slices,), false in the scan's gaps.
    """

    axis: Axis
    nearest: IntArray
    is_covered: BoolArray


class WholeSeries(NamedTuple):
    """All voxels of a series, on regular axes.

    Attributes:
        values: (z, y, x); HU for CT, otherwise as rescaled by the files.
        coverage: (z, y, x), false where the values mean nothing: in missing slices, padding, and
            outside a tilted series' slices.
        geometry: That of both arrays.
    """

    values: Array
    coverage: BoolArray
    geometry: Geometry


def read_series(scan: Scan) -> WholeSeries:
    """Read all of a scan onto evenly spaced slices, each a copy of the nearest stored slice."""
    slices = even_slices(scan)
    values, is_padding = scan.read([(0, length) for length in scan.geometry.shape])
    if not np.array_equal(slices.nearest, np.arange(len(values))):
        values = values[slices.nearest]
        is_padding = is_padding[slices.nearest]
    coverage = ~is_padding & slices.is_covered[:, None, None]
    return WholeSeries(values, coverage, even_geometry(scan))


def even_slices(scan: Scan) -> EvenSlices:
    """Return evenly spaced slices over a scan, at its median spacing."""
    stored = scan.geometry.axes[0]
    count = round((stored.centers_mm[-1] - stored.centers_mm[0]) / stored.spacing_mm) + 1
    even = Axis.regular(count, stored.spacing_mm, first_mm=float(stored.centers_mm[0]))
    return EvenSlices(even, stored.nearest(even.centers_mm), stored.contains(even.centers_mm))


def even_geometry(scan: Scan) -> Geometry:
    """Return the geometry of `read_series`, without reading the images."""
    _, axis_y, axis_x = scan.geometry.axes
    return replace(scan.geometry, axes=(even_slices(scan).axis, axis_y, axis_x))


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
