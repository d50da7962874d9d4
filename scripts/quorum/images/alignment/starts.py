"""Find roughly how two images lie to each other, among all the ways in which they might."""

import math
from collections.abc import Sequence

import numpy as np
import scipy  # Loads its parts on first use.

from quorum.core.arrays import FloatArray
from quorum.images.alignment.fit import edge_correlation
from quorum.images.alignment.linear import refined
from quorum.images.alignment.matrices import affine_matrix, corner_distance_mm, zoom_of
from quorum.images.alignment.plane_search import Placement, placements
from quorum.images.alignment.template_matching import best_shift_mm
from quorum.images.alignment.volumes import (
    Volume,
    limited_grid,
    longest_side_mm,
    upright_grid,
)
from quorum.images.geometry import Geometry

_MAX_VOXELS = 150_000
_NUM_PLACEMENTS = 3
_TIE = 0.98
_MIN_PLACEMENT_DISTANCE = 0.25
"""As a share of the smaller image's side, like the next two."""
_MIN_SHIFT_DISTANCE = 0.05
_SHIFT_STEP = 0.025
_MAX_SEARCHED_SHIFTS = 200_000
_MIN_EDGE_DEVIATION = 1e-3


def best_start(fixed: Volume, moving: Volume, zooms: Sequence[float]) -> FloatArray:
    """Return a matrix (4, 4) that roughly aligns two images, and keeps all angles.

    A photograph or a section may lie at any angle. A volume's header says where the head is.

    Args:
        fixed: Values from 0 to 1. A 2D image lies in the plane z = 0.
        moving: The same. It needn't overlap `fixed` by their headers.
        zooms: For a 2D image, about how many times as large the moving one may show everything.
    """
    fixed, moving = (
        image.averaged_for(limited_grid(image.geometry, _MAX_VOXELS)) for image in (fixed, moving)
    )
    zoomed = []
    if fixed.geometry.shape[0] > 1:
        unzoomed = _shifts(fixed, moving)
    else:
        ranked = placements(fixed, moving, zooms)
        as_large = [
            each for each in ranked if math.isclose(zoom_of(each.matrix, fixed.geometry), 1)
        ]
        unzoomed = [np.eye(4), *_distinct(as_large, fixed, moving)] if as_large else []
        zoomed = _distinct(ranked, fixed, moving) if list(zooms) != [1] else []
    # The mutual information may follow tissue that only one image shows, so the starts compete too.
    candidates = [
        *unzoomed,
        *(refined(fixed, moving, start, "rigid", [0]) for start in unzoomed),
        *zoomed,
        *(refined(fixed, moving, start, "similarity", [0]) for start in zoomed),
    ]
    correlations = np.array([edge_correlation(fixed, moving, matrix) for matrix in candidates])
    # A symmetric image matches in several ways, of which the simplest comes first.
    return candidates[np.argmax(correlations >= _TIE * correlations.max())]


def _distinct(ranked: list[Placement], fixed: Volume, moving: Volume) -> list[FloatArray]:
    """Return the matrices of the best few placements that aren't neighbours of a better one."""
    grid = fixed.geometry
    min_distance_mm = _MIN_PLACEMENT_DISTANCE * _smaller_side_mm(fixed, moving)
    chosen: list[FloatArray] = []
    for _, matrix in ranked:
        if all(corner_distance_mm(matrix, other, grid) > min_distance_mm for other in chosen):
            chosen.append(matrix)
        if len(chosen) == _NUM_PLACEMENTS:
            break
    return chosen


def _shifts(fixed: Volume, moving: Volume) -> list[FloatArray]:
    """Return the headers' position, and those where the edges or the centres of mass match."""
    min_distance_mm = _MIN_SHIFT_DISTANCE * _smaller_side_mm(fixed, moving)
    between_centers_mm = _center_of_mass_mm(moving) - _center_of_mass_mm(fixed)
    shifts_mm: list[FloatArray] = [np.zeros(3)]
    for shift_mm in (_shift_of_edges_mm(fixed, moving), between_centers_mm):
        if min(math.dist(shift_mm, other) for other in shifts_mm) > min_distance_mm:
            shifts_mm.append(shift_mm)
    return [affine_matrix(np.eye(3), shift_mm) for shift_mm in shifts_mm]


def _smaller_side_mm(fixed: Volume, moving: Volume) -> float:
    return min(longest_side_mm(image.geometry) for image in (fixed, moving))


def _center_of_mass_mm(volume: Volume) -> FloatArray:
    return volume.geometry.index_to_lps(scipy.ndimage.center_of_mass(np.nan_to_num(volume.values)))


def _shift_of_edges_mm(fixed: Volume, moving: Volume) -> FloatArray:
    """Return the shift at which two images' edges match best, which they do in any modality."""
    spacing_mm = _SHIFT_STEP * _smaller_side_mm(fixed, moving)
    while True:
        grids = [upright_grid(image.geometry, spacing_mm) for image in (fixed, moving)]
        if math.prod(np.add(grids[0].shape, grids[1].shape)) <= _MAX_SEARCHED_SHIFTS:
            break
        spacing_mm *= 1.2
    edges = [_edges(image, grid) for image, grid in zip((fixed, moving), grids, strict=True)]
    return best_shift_mm(*edges, min_deviation=_MIN_EDGE_DEVIATION)


def _edges(volume: Volume, grid: Geometry) -> Volume:
    values = volume.on_grid(grid)
    slopes = [np.gradient(values, axis=axis) for axis in range(3) if grid.shape[axis] > 1]
    return Volume(np.linalg.norm(slopes, axis=0), grid)
