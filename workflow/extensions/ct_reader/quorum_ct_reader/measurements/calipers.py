"""Measure a mask as a radiologist does with calipers.

The long axis is the largest distance across a nodule within one section. The short axis is the
largest one at right angles to it, in the same section (Bankier 2017, 10.1148/radiol.2017162894).
"""

import math
from collections.abc import Iterator, Sequence
from typing import Literal, NamedTuple, TypeAlias

import numpy as np
from scipy import ndimage
from scipy.spatial import ConvexHull, KDTree
from scipy.spatial.distance import cdist

from quorum.core.arrays import BoolArray, FloatArray

Plane: TypeAlias = Literal["axial", "coronal", "sagittal"]

PLANES: tuple[Plane, ...] = ("axial", "coronal", "sagittal")
"""At right angles to z, y and x."""

# ASSUME: a mask ends a quarter of a voxel beyond its outer voxels' centres. Calipers find the
# voxels that stick out most, so half a voxel would overestimate (tuned on digital balls).
_EDGE_VOX = 0.25

# Lengths that differ by less are equal but for rounding errors.
_TOLERANCE_MM = 1e-6


class Caliper(NamedTuple):
    """A measured line. Its ends are (z, y, x) [mm], from the centre of the mask's first voxel."""

    start_mm: FloatArray
    end_mm: FloatArray

    @property
    def length_mm(self) -> float:
        """The distance between its ends."""
        return math.dist(self.start_mm, self.end_mm)


class Calipers(NamedTuple):
    """The long and the short axis of a mask."""

    long: Caliper
    short: Caliper


def place_calipers(mask: BoolArray, spacing_mm: Sequence[float], plane: Plane) -> Calipers:
    """Return a mask's axes in the section of a plane where the mask is longest.

    Parts that are separate in a section are never measured as one; a cavity is measured across.
    Of equally long axes, the one with the longest short axis is taken.

    Args:
        mask: (z, y, x). If it is empty, both axes have a length of 0.
        spacing_mm: The size of a voxel along z, y and x.
        plane: The plane of the sections.
    """
    if not mask.any():
        point = Caliper(np.zeros(3), np.zeros(3))
        return Calipers(point, point)
    normal = PLANES.index(plane)
    long_axes = [
        (long, outline_mm)
        for outline_mm in _outlines_mm(mask, spacing_mm, normal)
        for long in _longest_lines(outline_mm, normal)
    ]
    longest_mm = max(long.length_mm for long, _ in long_axes)
    pixel_mm = float(np.delete(spacing_mm, normal).max())
    choices = [
        Calipers(long, _short_axis(outline_mm, long, pixel_mm))
        for long, outline_mm in long_axes
        if long.length_mm > longest_mm - _TOLERANCE_MM
    ]
    return max(choices, key=lambda calipers: calipers.short.length_mm)


def _outlines_mm(mask: BoolArray, spacing_mm: Sequence[float], normal: int) -> Iterator[FloatArray]:
    """Yield points (n, 3) on the outline of each connected part in each section."""
    # Voxels that touch within a section, at a corner too, are one part.
    within_section = np.zeros((3, 3, 3), bool)
    within_section.swapaxes(0, normal)[1] = True
    labels, num_parts = ndimage.label(mask, within_section)

    axes = np.delete(np.eye(3, dtype=int), normal, axis=0)
    steps = np.concatenate([axes, -axes])
    voxels = np.argwhere(mask)
    padded = np.pad(mask, 1)
    is_open_side = np.array([~padded[tuple((voxels + step + 1).T)] for step in steps])
    step_indices, voxel_indices = np.nonzero(is_open_side)
    points_mm = (voxels[voxel_indices] + _EDGE_VOX * steps[step_indices]) * spacing_mm
    point_labels = labels[mask][voxel_indices]
    for label in range(1, num_parts + 1):
        yield points_mm[point_labels == label]


def _longest_lines(outline_mm: FloatArray, normal: int) -> list[Caliper]:
    """Return the longest line between two points of an outline, and all that are as long."""
    corners_mm = outline_mm[ConvexHull(np.delete(outline_mm, normal, axis=1)).vertices]
    distances_mm = np.triu(cdist(corners_mm, corners_mm))
    pairs = np.argwhere(distances_mm > distances_mm.max() - _TOLERANCE_MM)
    return [Caliper(corners_mm[first], corners_mm[second]) for first, second in pairs]


def _short_axis(outline_mm: FloatArray, long: Caliper, pixel_mm: float) -> Caliper:
    """Return the longest line across an outline at right angles to its long axis."""
    direction = (long.end_mm - long.start_mm) / long.length_mm
    along_mm = (outline_mm @ direction)[:, None]
    across_mm = outline_mm - along_mm * direction
    # The points are up to a pixel apart, so each has one opposite within half a pixel.
    pairs = KDTree(along_mm).query_pairs(pixel_mm / 2 + _TOLERANCE_MM, output_type="ndarray")
    widths_mm = np.linalg.norm(across_mm[pairs[:, 0]] - across_mm[pairs[:, 1]], axis=1)
    widest = pairs[widths_mm.argmax()]
    start_mm, end_mm = across_mm[widest] + along_mm[widest].mean() * direction
    return Caliper(start_mm, end_mm)
