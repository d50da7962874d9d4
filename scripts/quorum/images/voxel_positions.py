"""Where voxels are, for the decisions that depend on distances."""

from collections.abc import Sequence

import numpy as np

from quorum.core.arrays import FloatArray, IntArray
from quorum.images.geometry import Geometry

DECIMALS = 5
"""Distances are rounded to these before they are compared, so that equal ones tie on any grid."""


def positions_mm(voxels: Sequence[IntArray], geometry: Geometry) -> FloatArray:
    """Return the centres (voxels, 3) along the grid's axes, given indices as from `np.nonzero`."""
    pairs = zip(geometry.axes, voxels, strict=True)
    return np.column_stack([axis.centers_mm[indices] for axis, indices in pairs])
