"""Overlap: the Dice coefficient (Dice 1945, doi 10.2307/1932409), and the IoU of boxes.

Two empty masks have no Dice, and what stands for it depends on the question. So each caller says
it: nan leaves them out of a mean, 1 lets them agree, and 0 keeps them from matching.
"""

import math

import numpy as np
from numpy.typing import ArrayLike

from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray


def dice(first: Array, second: Array, *, if_empty: float) -> float:
    """Return the Dice of two binary masks of one shape, or `if_empty` if both are empty."""
    num_total = np.count_nonzero(first) + np.count_nonzero(second)
    return float(dice_of_counts(np.count_nonzero(first & second), num_total, if_empty=if_empty))


def dice_of_counts(num_shared: ArrayLike, num_total: ArrayLike, *, if_empty: float) -> FloatArray:
    """Return the Dice of pairs of masks: float64, in the shape that the counts broadcast to.

    With counts of objects, this is their F1; with the matches' summed IoU, their panoptic quality.

    Args:
        num_shared: The number of voxels in both masks.
        num_total: The sum of both masks' sizes.
        if_empty: The result where both are empty.
    """
    shared, total = np.broadcast_arrays(np.asarray(num_shared, float), np.asarray(num_total, float))
    dices = np.full(total.shape, float(if_empty))
    np.divide(2 * shared, total, out=dices, where=total > 0)
    return dices


def box_iou(first: BoolArray, second: BoolArray) -> float:
    """Return the intersection over union of the boxes around two masks; 0 if one is empty."""
    if not first.any() or not second.any():
        return 0.0
    first_start, first_stop = _bounding_box(first)
    second_start, second_stop = _bounding_box(second)
    shared_sides = np.minimum(first_stop, second_stop) - np.maximum(first_start, second_start)
    intersection = math.prod(shared_sides.clip(min=0))
    volumes = math.prod(first_stop - first_start) + math.prod(second_stop - second_start)
    return float(intersection / (volumes - intersection))


def _bounding_box(mask: BoolArray) -> tuple[IntArray, IntArray]:
    """Return a mask's first voxel (z, y, x), and the one past its last."""
    voxels = np.argwhere(mask)
    return voxels.min(0), voxels.max(0) + 1
