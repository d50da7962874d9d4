"""Turn a 2D mask into polygons that an RTSTRUCT may hold."""

import contourpy
import numpy as np

from quorum.core.arrays import BoolArray, FloatArray


def keyhole_polygons(mask: BoolArray) -> list[FloatArray]:
    """Return a polygon (points, xy) [pixels] for each connected component of a mask (y, x).

    Polygons run halfway between the pixels inside and outside, so filling them gives the mask.
    Each hole is joined to its component's outline by a channel without width. A separate contour
    around a hole would be filled by programs that take the union of a slice's contours.

    Source: the keyhole technique of DICOM PS3.3 C.8.8.6.3.
    """
    # The padding closes outlines at the image's edge.
    generator = contourpy.contour_generator(z=np.pad(mask, 1), fill_type="OuterOffset")
    polygons = []
    for points, offsets in zip(*generator.filled(0.5, 2), strict=True):
        lines = np.split(np.asarray(points, float) - 1, np.asarray(offsets)[1:-1])
        # A line's last point repeats its first.
        outline, *holes = (line[:-1] for line in lines)
        polygons.append(_with_holes(outline, holes) if holes else outline)
    return polygons


def _with_holes(outline: FloatArray, holes: list[FloatArray]) -> FloatArray:
    """Join each hole's top to the nearest point on its left. That line meets no pixel's centre."""
    polygon = _with_points_between_rows(outline)
    holes = [_starting_at_top(_with_points_between_rows(hole)) for hole in holes]
    # In this order, a channel can only end at the outline, or at a hole that is already joined.
    for hole in sorted(holes, key=lambda hole: (hole[0, 1], hole[0, 0])):
        x, y = hole[0]
        on_left = np.flatnonzero((polygon[:, 1] == y) & (polygon[:, 0] < x))
        nearest = on_left[polygon[on_left, 0].argmax()]
        polygon = np.concatenate([polygon[: nearest + 1], hole, hole[:1], polygon[nearest:]])
    return polygon


def _with_points_between_rows(ring: FloatArray) -> FloatArray:
    """Return a ring with a point wherever it crosses the line between two rows of pixels."""
    following = np.roll(ring, -1, axis=0)
    crosses = np.flatnonzero(np.abs(following[:, 1] - ring[:, 1]) == 1)
    return np.insert(ring, crosses + 1, (ring[crosses] + following[crosses]) / 2, axis=0)


def _starting_at_top(ring: FloatArray) -> FloatArray:
    """Return a ring from the leftmost of its highest points."""
    return np.roll(ring, -np.lexsort(ring.T)[0], axis=0)
