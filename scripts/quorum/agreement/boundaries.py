"""How far apart the boundaries of masks are, for the fifth-reader test."""

import itertools
from collections.abc import Sequence

import numpy as np

from quorum.agreement.measures import HD95
from quorum.core.arrays import BoolArray, FloatArray
from quorum.images.mask import Mask
from quorum.metrics.masks import GridMask, MaskPair


def hausdorff_distances(
    masks: Sequence[BoolArray],
    lesions: Sequence[Sequence[Mask]],
    spacing_mm: FloatArray,
    coverage: BoolArray | None,
) -> tuple[FloatArray, FloatArray]:
    """Return HD95 and the maximal Hausdorff distance of every two masks (z, y, x).

    HD95 is the measure `HD95`, with the limits named below.

    Args:
        masks: With a single slice, they are 2D.
        lesions: Those of each mask. The maximum ignores what is outside them, so that an
            isolated voxel doesn't decide it.
        spacing_mm: Along z, y, x.
        coverage: The voxels that count, as in `GridMask`. Where they end, a mask has no surface.

    Returns:
        Two symmetric arrays (masks, masks) [mm]. No distance is below a voxel's shortest side,
        which the grid can't resolve. That to a mask without a surface, such as an empty one, is the
        diagonal of the other surface's box.
    """
    shape = np.array(masks[0].shape)
    on_grid = [
        GridMask(
            mask,
            spacing_mm,
            coverage=coverage,
            is_2d=1 in shape,
            slice_axis=int(shape.argmin()),
        )
        for mask in masks
    ]
    in_lesions = [Mask.merge(masks[0].shape, each).to_array() for each in lesions]
    hd95_mm = np.zeros((len(masks), len(masks)))
    maximum_mm = np.zeros_like(hd95_mm)
    for indices in itertools.combinations(range(len(masks)), 2):
        first, second = indices
        pair = MaskPair(on_grid[first], on_grid[second])
        if not pair.has_surfaces:
            hd95_mm[indices] = max(_diagonal_mm(pair.subject), _diagonal_mm(pair.reference))
            continue
        hd95_mm[indices] = HD95.function(pair)
        for index, distances_mm in zip(indices, pair.distances_mm, strict=True):
            is_in_lesion = on_grid[index].surface_points.values_in(in_lesions[index])
            maximum_mm[indices] = distances_mm[is_in_lesion].max(initial=maximum_mm[indices])

    resolution_mm = min(spacing_mm[shape > 1], default=0)
    hd95_mm = np.maximum(hd95_mm, hd95_mm.T).clip(min=resolution_mm)
    return hd95_mm, np.maximum(maximum_mm, maximum_mm.T).clip(min=hd95_mm)


def _diagonal_mm(mask: GridMask) -> float:
    points_mm = mask.surface_points_mm
    return float(np.linalg.norm(np.ptp(points_mm, axis=0))) if len(points_mm) else 0.0
