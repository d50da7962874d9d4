"""How far apart the boundaries of masks are, for the fifth-reader test."""

from collections.abc import Sequence
from itertools import combinations

import numpy as np

from quorum.agreement.measures import HD95, GridMask, MaskPair
from quorum.core.arrays import BoolArray, FloatArray, IntArray


def hausdorff_distances(
    masks: Sequence[BoolArray], lesions: Sequence[IntArray], spacing_mm: FloatArray
) -> tuple[FloatArray, FloatArray]:
    """Return HD95 and the maximal Hausdorff distance of every two masks (z, y, x).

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
    is_counted = [own[mask.surface] > 0 for own, mask in zip(lesions, on_grid, strict=True)]
    hd95_mm = np.zeros((len(masks), len(masks)))
    maximum_mm = np.zeros_like(hd95_mm)
    for a, b in combinations(range(len(masks)), 2):
        pair = MaskPair(on_grid[a], on_grid[b])
        if pair.has_surfaces:
            hd95_mm[a, b] = HD95.value(pair)
            counted_mm = pair.pooled_distances_mm[np.concatenate([is_counted[a], is_counted[b]])]
            maximum_mm[a, b] = counted_mm.max(initial=0)
        else:
            hd95_mm[a, b] = max(_diagonal_mm(on_grid[a]), _diagonal_mm(on_grid[b]))
    resolution_mm = spacing_mm[1:].min() if is_2d else spacing_mm.min()
    hd95_mm = np.maximum(hd95_mm + hd95_mm.T, resolution_mm)
    return hd95_mm, np.maximum(maximum_mm + maximum_mm.T, hd95_mm)


def _diagonal_mm(mask: GridMask) -> float:
    if not mask.num_voxels:
        return 0.0
    return float(np.linalg.norm(np.ptp(mask.surface_points_mm, axis=0)))
