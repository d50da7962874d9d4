"""How well the readers of a structure agree.

A voxel's value is a pattern of readers. So a mask is a set of patterns, and all volumes
and overlaps follow from one histogram of the voxels.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import combinations

import numpy as np

from quorum.agreement.consensus import majorities_of_others
from quorum.core.arrays import BoolArray, IntArray, ReaderBits
from quorum.metrics.overlap import dice_of_counts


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
    patterns: ReaderBits, histogram: IntArray, readers: Sequence[int], voxel_mm3: float
) -> ReaderAgreement:
    """Return the volumes at three levels of consensus, and the Dice between the readers.

    Args:
        patterns: One structure's column of a `LabelMap.table`, (patterns,).
        histogram: The number of voxels with each pattern.
        readers: The bit of each reader who looked at the image, from 0.
        voxel_mm3: A voxel's volume.
    """
    # Each reader's mask, as the patterns that belong to it: bool (readers, patterns).
    masks = np.array([(patterns >> reader & 1) > 0 for reader in readers])
    has_others = len(masks) > 1

    def volume_mm3(min_votes: float) -> float:
        """Return the volume that at least so many readers segmented, and at least one."""
        has_enough_votes = max(min_votes, 1) <= masks.sum(axis=0)
        return float(histogram[has_enough_votes].sum() * voxel_mm3)

    def mean_dice(pairs: Iterable[tuple[BoolArray, BoolArray]]) -> float:
        """Return the mean Dice of pairs of masks; nan if both masks of any pair are empty."""
        first, second = np.array(list(pairs)).transpose(1, 0, 2)
        num_total = first @ histogram + second @ histogram
        num_shared = (first & second) @ histogram
        return float(dice_of_counts(num_shared, num_total, if_empty=np.nan).mean())

    with_others = zip(masks, majorities_of_others(masks), strict=True)
    return ReaderAgreement(
        volume_any_mm3=volume_mm3(1),
        volume_majority_mm3=volume_mm3(len(masks) / 2),
        volume_all_mm3=volume_mm3(len(masks)),
        pairs_dice=mean_dice(combinations(masks, 2)) if has_others else np.nan,
        others_dice=mean_dice(with_others) if has_others else np.nan,
    )
