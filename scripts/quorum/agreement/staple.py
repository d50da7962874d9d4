"""STAPLE: a consensus that weights each reader by an estimated sensitivity and specificity.

Voxels with the same votes have the same probability. So the iterations run on the distinct
patterns of votes instead of the voxels. The tests compare the result with SimpleITK's.

Source: Warfield, Zou and Wells 2004, doi 10.1109/TMI.2004.828354.
"""

from collections.abc import Sequence

import numpy as np
import pandas as pd
from numpy.typing import NDArray

from quorum.core.arrays import BoolArray, IntArray

# ASSUME: STAPLE sees the box of all readers' voxels plus a fixed padding. With a tight box, 20 of
# 222 nodules differ from the majority vote by more than 10 % in size, with a padding of 8 voxels
# fewer than a tenth do (measured on LIDC-IDRI).
PADDING_VOX = 8
"""STAPLE counts background, so it depends on its box: that of all masks, with this margin."""

# The change of every sensitivity and specificity at which ITK stops.
_CONVERGED = 1e-7
_MAX_ITERATIONS = 10_000
# So many masks' bits fit into an int64 beside the number of a pattern.
_MASKS_AT_ONCE = 16


def estimate_staple(masks: Sequence[BoolArray]) -> NDArray[np.float64]:
    """Return the probability that each voxel is inside, from any number of masks of one shape.

    The arrays are STAPLE's box. The prior is the mean of all masks.
    """
    votes, numbers = find_patterns(masks)
    return staple_of_patterns(votes, np.bincount(numbers))[numbers].reshape(masks[0].shape)


def find_patterns(masks: Sequence[BoolArray]) -> tuple[BoolArray, IntArray]:
    """Return the distinct patterns of votes (patterns, masks), and each voxel's index in them."""
    numbers = np.zeros(masks[0].size, np.int64)
    for start in range(0, len(masks), _MASKS_AT_ONCE):
        for mask in masks[start : start + _MASKS_AT_ONCE]:
            numbers = 2 * numbers + mask.ravel()
        # Renumbering keeps the numbers small, however many masks there are.
        numbers, _ = pd.factorize(numbers)
    # Any one voxel of each pattern shows its votes.
    voxels = np.zeros(numbers.max(initial=-1) + 1, int)
    voxels[numbers] = np.arange(len(numbers))
    votes = np.column_stack([mask.take(voxels) for mask in masks]).astype(bool)
    return votes, numbers


@np.errstate(invalid="ignore", divide="ignore")
def staple_of_patterns(votes: BoolArray, counts: IntArray) -> NDArray[np.float64]:
    """Return STAPLE's probability for each pattern of votes.

    Args:
        votes: (patterns, readers).
        counts: How many voxels have each pattern; at least one.

    Returns:
        (patterns,). Where STAPLE is undefined, as for empty masks, it is the share of the readers.
    """
    shares: NDArray[np.float64] = votes.mean(axis=1)
    prior = np.average(shares, weights=counts)
    probability = shares
    previous = np.full((2, votes.shape[1]), np.inf)
    for _ in range(_MAX_ITERATIONS):
        inside = counts * probability
        outside = counts - inside
        rates = np.clip([inside @ votes / inside.sum(), outside @ ~votes / outside.sum()], 0, 1)
        sensitivity, specificity = rates
        if_inside = prior * np.where(votes, sensitivity, 1 - sensitivity).prod(axis=1)
        if_outside = (1 - prior) * np.where(votes, 1 - specificity, specificity).prod(axis=1)
        probability = if_inside / (if_inside + if_outside)
        if not np.isfinite(probability).all():
            return shares
        if np.abs(rates - previous).max() < _CONVERGED:
            break
        previous = rates
    return probability
