"""Recover where a series' pixels are in the patient, without its DICOM files.

Readers' contours are in pixels of the series, and the cubes are in LPS. The link between them is
the series' origin, which neither states. Two facts give it:

1. LUNA16's centre of a nodule, in LPS, is the mean of its readers' centroids. So each nodule
   estimates the origin, nine times in ten within 0.13 mm.
2. The cubes' grid of 1 mm starts at the origin. So rounding the estimate to that grid is exact.
"""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from quorum.core.arrays import FloatArray
from quorum.core.errors import Dropped
from quorum.images.contours import SliceContour, contour_box, slice_masks

NOT_PLACED = "contours can't be placed"

# ASSUME: a nodule of LUNA16 is the readers' if their z and diameters differ by at most this much;
# an origin is certain if its estimate is this near to the grid (chosen on 399 series of known
# origin, see tests/data/datasets/test_node21.py).
_MAX_Z_DIFFERENCE_MM = 0.5
_MAX_DIAMETER_RATIO = 1.25
_MAX_OFF_GRID_MM = 0.35


class EquivalentSphere(NamedTuple):
    """A nodule's centroid, and the diameter of a ball of its volume."""

    x_mm: float
    y_mm: float
    z_mm: float
    diameter_mm: float


def mean_centroid(readers: Sequence[Sequence[SliceContour]]) -> FloatArray:
    """Return the mean of the readers' centroids: column [px], row [px] and z [mm]."""
    centroids = []
    for contours in readers:
        _, rows, columns = contour_box(contours, np.unique([contour.z_mm for contour in contours]))
        masks = slice_masks(contours, rows, columns)
        slice_index, row, column = np.nonzero(np.stack(list(masks.values())))
        if len(row):
            z_mm = np.array(list(masks))[slice_index]
            centroids.append([columns[0] + column.mean(), rows[0] + row.mean(), z_mm.mean()])
    return np.mean(centroids, axis=0) if centroids else np.full(3, np.nan)


def find_origin(
    published: Sequence[EquivalentSphere],
    annotated: Sequence[EquivalentSphere],
    grid_point_mm: FloatArray,
) -> FloatArray:
    """Return x and y (LPS) [mm] of a series' first pixel.

    Every pair of a published and an annotated nodule that look alike votes for a point of the grid.

    Args:
        published: LUNA16's nodules in the series, in LPS.
        annotated: The readers' nodules, in LPS as if the first pixel were at x = y = 0.
        grid_point_mm: x and y (LPS) of any voxel of one of the series' cubes.

    Raises:
        Dropped: If no point has more votes than all others.
    """
    estimates_mm = [
        (theirs.x_mm - ours.x_mm, theirs.y_mm - ours.y_mm)
        for theirs in published
        for ours in annotated
        if _look_alike(theirs, ours)
    ]
    offsets_mm = np.reshape(estimates_mm, (-1, 2)) - grid_point_mm
    rounded_mm = np.rint(offsets_mm).astype(int)
    is_on_grid = (np.abs(offsets_mm - rounded_mm) <= _MAX_OFF_GRID_MM).all(axis=1)
    if not is_on_grid.any():
        raise Dropped(
            NOT_PLACED,
            "Quorum aligns the radiologists' contours with the ready-made nodule crops by the "
            "nodule positions that LUNA16 published, but no nodule of this series matches those "
            "closely enough",
        )
    points_mm, votes = np.unique(rounded_mm[is_on_grid], axis=0, return_counts=True)
    if np.count_nonzero(votes == votes.max()) > 1:
        raise Dropped(
            NOT_PLACED,
            "Quorum aligns the radiologists' contours with the ready-made nodule crops by the "
            "nodule positions that LUNA16 published, but this series' nodules match those in more "
            "than one way",
        )
    origin_mm: FloatArray = grid_point_mm + points_mm[votes.argmax()]
    return origin_mm


def _look_alike(first: EquivalentSphere, second: EquivalentSphere) -> bool:
    smaller_mm, larger_mm = sorted([first.diameter_mm, second.diameter_mm])
    is_level = abs(first.z_mm - second.z_mm) <= _MAX_Z_DIFFERENCE_MM
    return is_level and larger_mm <= _MAX_DIAMETER_RATIO * smaller_mm
