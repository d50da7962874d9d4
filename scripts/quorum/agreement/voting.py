"""Count readers' votes, in masks or in an array whose bit k is reader k + 1.

The fifth-reader test always counts votes. The reference that a study chooses is made in
`quorum.agreement.consensus`.
"""

from collections.abc import Sequence
from typing import SupportsInt

import numpy as np
from numpy.typing import NDArray

from quorum.agreement.settings import BOTH_TIES, Ties
from quorum.core.arrays import BoolArray, IntArray, ReaderBits

# So many masks' bits fit into an int64 beside the number of a pattern.
_MASKS_AT_ONCE = 16


def votes_for_majority(num_readers: int, ties: Ties = "inside") -> int:
    """Return how many of some readers are a majority; at least one."""
    # ASSUME: a voxel that exactly half of the readers segmented is inside (2 of 4; pylidc's
    # consensus at its default level of 0.5 does the same).
    more_than_half = num_readers // 2 + 1
    at_least_half = max((num_readers + 1) // 2, 1)
    return at_least_half if ties == "inside" else more_than_half


def majority_of_votes(votes: IntArray, num_readers: int, ties: Ties = "inside") -> BoolArray:
    """Return the majority's mask, from the number of readers who segmented each voxel."""
    return votes >= votes_for_majority(num_readers, ties)


def majority_of_bits(readers: ReaderBits, num_readers: int, ties: Ties = "inside") -> BoolArray:
    """Return the majority's mask, in the shape of `readers`."""
    return majority_of_votes(count_readers(readers), num_readers, ties)


def rules_for_ties(num_readers: int) -> tuple[Ties, ...]:
    """Return the rules to average over with one reader left out; one if the rest can't tie."""
    # ASSUME: if the other readers are evenly split, a score is the mean of those with these voxels
    # inside and outside. Either rule alone would favour large or small masks (choice).
    return BOTH_TIES if num_readers % 2 else ("inside",)


def majorities_of_others(masks: BoolArray, ties: Ties) -> BoolArray:
    """Return for each of at least two readers the majority's mask of all the others.

    The masks and the result are (readers, ...), over voxels or over patterns of votes.
    """
    votes = masks.sum(axis=0, dtype=np.int16)
    return majority_of_votes(votes - masks, len(masks) - 1, ties)


def leave_one_out_mask(
    readers: ReaderBits, num_readers: int, left_out: int, ties: Ties = "inside"
) -> BoolArray:
    """Return the majority's mask without one reader, in the shape of `readers`.

    `left_out` counts from 0. `num_readers` includes that reader, and must be at least 2.
    """
    other_readers = readers & ~readers.dtype.type(1 << left_out)
    return majority_of_bits(other_readers, num_readers - 1, ties)


def reader_indices(reader_bits: SupportsInt) -> list[int]:
    """Return the readers, counted from 0, whose bit is set: 0b0110 gives [1, 2]."""
    bits = int(reader_bits)
    return [reader for reader in range(bits.bit_length()) if bits >> reader & 1]


def count_readers(readers: ReaderBits) -> NDArray[np.uint8]:
    """Return how many readers segmented each voxel."""
    counts: NDArray[np.uint8] = np.bitwise_count(readers)
    return counts


def share_of_readers(readers: ReaderBits, num_readers: int) -> NDArray[np.float32]:
    """Return the share of the readers who segmented each voxel, from 0 to 1."""
    return count_readers(readers).astype(np.float32) / np.float32(num_readers)


def find_patterns(masks: Sequence[BoolArray]) -> tuple[BoolArray, IntArray]:
    """Return the distinct patterns of votes (patterns, masks), and each voxel's index in them."""
    # Most jobs that count votes need no pandas.
    import pandas as pd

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
