"""How well the readers of a structure agree.

A voxel's value is a pattern of readers. So a mask is a set of patterns, and all volumes
and overlaps follow from one histogram of the voxels.
"""

from dataclasses import dataclass
from itertools import combinations

import numpy as np

from quorum.agreement.consensus import reader_indices
from quorum.core.arrays import BoolArray, IntArray, ReaderBits


@dataclass(frozen=True)
class ReaderAgreement:
    """Columns of `structure_agreement`. A Dice is nan with one reader, or if masks are empty."""

    volume_any_mm3: float
    """What at least one reader segmented."""
    volume_majority_mm3: float
    """What at least half of them did."""
    volume_all_mm3: float
    """What all of them did."""
    pairs_dice: float
    """The mean Dice between two readers."""
    others_dice: float
    """The mean Dice between a reader and the majority of the others."""


def reader_agreement(
    patterns: ReaderBits, histogram: IntArray, reader_bits: int, voxel_mm3: float
) -> ReaderAgreement:
    """Return the volumes at three levels of consensus, and the Dice between the readers.

    Args:
        patterns: One structure's column of a `LabelMap.table`, (patterns,).
        histogram: The number of voxels with each pattern.
        reader_bits: Bit k is set if reader k + 1 looked at the image.
        voxel_mm3: A voxel's volume.
    """
    # Each reader's mask, as the patterns that belong to it: bool (patterns,).
    masks = [(patterns >> reader & 1) > 0 for reader in reader_indices(reader_bits)]

    def volume_mm3(min_votes: float) -> float:
        """Return the volume that at least so many readers segmented, and at least one."""
        has_enough_votes = max(min_votes, 1) <= np.bitwise_count(patterns)
        return float(histogram[has_enough_votes].sum() * voxel_mm3)

    return ReaderAgreement(
        volume_any_mm3=volume_mm3(1),
        volume_majority_mm3=volume_mm3(len(masks) / 2),
        volume_all_mm3=volume_mm3(len(masks)),
        pairs_dice=_mean_dice_of_pairs(histogram, masks),
        others_dice=_mean_dice_with_others(histogram, masks),
    )


def _mean_dice_of_pairs(histogram: IntArray, masks: list[BoolArray]) -> float:
    """Return the mean `_dice` of all pairs of readers; nan without a pair.

    `histogram` and each reader's entry of `masks` are (patterns,), as `_dice` takes them.
    """
    if len(masks) < 2:
        return np.nan
    return float(np.mean([_dice(histogram, *pair) for pair in combinations(masks, 2)]))


def _mean_dice_with_others(histogram: IntArray, masks: list[BoolArray]) -> float:
    """Return the mean `_dice` of each reader with the majority of the others; nan for one reader.

    `histogram` and each of `masks` are (patterns,).
    """
    num_others = len(masks) - 1
    if num_others < 1:
        return np.nan
    votes = np.sum(masks, axis=0)
    dices = []
    for mask in masks:
        votes_of_others = votes - mask
        # Half of the others are a majority, as in quorum.agreement.consensus.
        majority = 2 * votes_of_others >= num_others
        dices.append(_dice(histogram, mask, majority))
    return float(np.mean(dices))


def _dice(histogram: IntArray, first: BoolArray, second: BoolArray) -> float:
    """Return the Dice of two masks; nan if both are empty.

    Args:
        histogram: The number of voxels with each pattern of readers, (patterns,).
        first: Which patterns belong to one mask, (patterns,).
        second: Which belong to the other.
    """
    total = histogram[first].sum() + histogram[second].sum()
    return float(2 * histogram[first & second].sum() / total) if total else np.nan
