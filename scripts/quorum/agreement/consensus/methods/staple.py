"""STAPLE: a consensus that weights each reader by an estimated sensitivity and specificity.

Voxels with the same votes have the same probability. So the iterations run on the distinct
patterns of votes instead of the voxels. The tests compare the result with SimpleITK's.
"""

import math

import numpy as np
from numpy.typing import NDArray

from quorum.agreement.consensus import CONSENSUS_METHODS, MARGIN_VOX, ConsensusMethod, ReaderPanel
from quorum.agreement.voting import find_patterns
from quorum.core.arrays import BoolArray, IntArray
from quorum.images.geometry import tight_box

_THRESHOLD = 0.5
# The change of every sensitivity and specificity at which ITK stops.
_CONVERGED = 1e-7
_MAX_ITERATIONS = 10_000


@CONSENSUS_METHODS.register
class Staple(ConsensusMethod):
    """Simultaneous truth and performance level estimation."""

    title = "STAPLE"
    definition = (
        "Each reader's votes are weighted by an estimate of that reader's sensitivity and "
        f"specificity, in the masks' bounding box with a margin of {MARGIN_VOX} voxels. A voxel is "
        f"inside if its probability is at least {_THRESHOLD}."
    )
    source = "Warfield, Zou and Wells 2004, doi 10.1109/TMI.2004.828354"

    def combine(self, panel: ReaderPanel) -> BoolArray:
        """Return the voxels that are more likely inside than outside."""
        return self.probability(panel) >= _THRESHOLD

    def probability(self, panel: ReaderPanel) -> NDArray[np.float32]:
        """Return the probability that each voxel is inside: (z, y, x), 0 where no reader drew."""
        masks = panel.masks
        if panel.is_marked_by_all:
            # A mask that was lost in resampling is no vote against the lesion.
            masks = masks[masks.any(axis=(1, 2, 3))]
        union = panel.votes > 0
        is_counted = panel.coverage[union]
        patterns, numbers = find_patterns([mask[union] for mask in masks])
        counts = np.bincount(numbers[is_counted], minlength=len(patterns))

        # A pattern that only ignored voxels have keeps its share of the readers.
        by_pattern = patterns.mean(axis=1)
        if is_counted.any():
            no_votes = np.zeros((1, len(masks)), bool)
            votes = np.concatenate([no_votes, patterns[counts > 0]])
            sizes = np.insert(counts[counts > 0], 0, _count_background(union, panel.coverage))
            by_pattern[counts > 0] = _staple_of_patterns(votes, sizes)[1:]
        probability = np.zeros(union.shape, np.float32)
        probability[union] = by_pattern[numbers]
        return probability


def _count_background(union: BoolArray, coverage: BoolArray) -> int:
    """Return how many voxels without a vote count, also where the margin leaves the image."""
    # ASSUME: STAPLE sees the box of all readers' voxels plus a fixed margin. With a tight box, 20
    # of 222 nodules differ from the majority vote by more than 10 % in size, with a margin of 8
    # voxels fewer than a tenth do (measured on LIDC-IDRI).
    sides = [
        # A 2D image has no margin across its slice.
        side.stop - side.start + (2 * MARGIN_VOX if length > 1 else 0)
        for side, length in zip(tight_box(union, margin=0), union.shape, strict=True)
    ]
    return math.prod(sides) - int(np.count_nonzero(union | ~coverage))


@np.errstate(invalid="ignore", divide="ignore")
def _staple_of_patterns(votes: BoolArray, counts: IntArray) -> NDArray[np.float64]:
    """Return STAPLE's probability for each pattern of votes.

    Args:
        votes: (patterns, readers).
        counts: How many voxels have each pattern; at least one has any.

    Returns:
        (patterns,). Where STAPLE is undefined, as for empty masks, it is the share of the readers.
    """
    shares: NDArray[np.float64] = votes.mean(axis=1)
    prior = np.average(shares, weights=counts)
    probability = shares
    previous = np.full((2, votes.shape[1]), np.inf)
    no_votes = ~votes
    for _ in range(_MAX_ITERATIONS):
        inside = counts * probability
        outside = counts - inside
        rates = np.array([inside @ votes / inside.sum(), outside @ no_votes / outside.sum()])
        rates = rates.clip(0, 1)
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
