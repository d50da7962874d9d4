"""How far apart the boundaries of masks are, for the fifth-reader test."""

from collections.abc import Sequence

import numpy as np

from quorum.agreement.measures import PERCENTILE, GridMask, GridPoints
from quorum.core.arrays import BoolArray, FloatArray, IntArray


def hausdorff_distances(
    masks: Sequence[BoolArray], lesions: Sequence[IntArray], spacing_mm: FloatArray
) -> tuple[FloatArray, FloatArray]:
    """Return HD95 and the maximal Hausdorff distance of every two masks (z, y, x).

    HD95 is that of the measure `HD95`, for all pairs at once, and with the limits named below.

    Args:
        masks: With a single slice, they are 2D.
        lesions: Each mask's `label_lesions`. The maximum ignores what is outside them, so that a
            stray voxel doesn't decide it.
        spacing_mm: Along z, y, x.

    Returns:
        Two symmetric arrays (masks, masks) [mm]. No distance is below a voxel's shortest side,
        which the grid can't resolve. That to an empty mask is the diagonal of the other's box.
    """
    is_2d = len(masks[0]) == 1
    on_grid = [GridMask(mask, spacing_mm, is_2d=is_2d) for mask in masks]
    drawn = [index for index, mask in enumerate(on_grid) if mask.num_voxels]
    # One search per mask serves all of its pairs.
    points = GridPoints(np.logical_or.reduce([mask.surface for mask in on_grid]), spacing_mm)
    distances_mm = np.array([points.distances_mm(on_grid[index].surface_points) for index in drawn])

    # From the surface of each row's mask to that of each column's.
    hd95_mm = np.zeros((len(masks), len(masks)))
    maximum_mm = np.zeros_like(hd95_mm)
    for row in drawn:
        is_own = points.values_in(on_grid[row].surface)
        is_counted = is_own & (points.values_in(lesions[row]) > 0)
        if len(drawn) < len(masks):
            hd95_mm[row] = _diagonal_mm(on_grid[row])
        hd95_mm[row, drawn] = np.percentile(distances_mm[:, is_own], PERCENTILE, axis=1)
        maximum_mm[row, drawn] = distances_mm[:, is_counted].max(axis=1, initial=0)

    resolution_mm = spacing_mm[1:].min() if is_2d else spacing_mm.min()
    hd95_mm = np.maximum(hd95_mm, hd95_mm.T).clip(min=resolution_mm)
    return hd95_mm, np.maximum(maximum_mm, maximum_mm.T).clip(min=hd95_mm)


def _diagonal_mm(mask: GridMask) -> float:
    return float(np.linalg.norm(np.ptp(mask.surface_points_mm, axis=0)))
