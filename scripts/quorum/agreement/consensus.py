"""Consensus masks of several readers, from an array whose bit k is reader k + 1."""

import math
import re
from typing import SupportsInt

import numpy as np
from numpy.typing import NDArray

from quorum.agreement.settings import BOTH_TIES, Ties
from quorum.agreement.staple import PADDING_VOX, staple_of_patterns
from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray, ReaderBits
from quorum.core.errors import InputError
from quorum.images.label_map import LabelMap

# ASSUME: a voxel that exactly half of the readers segmented is inside (2 of 4; pylidc's consensus
# at its default level of 0.5 does the same).
TIE_RULE = "a voxel is inside when at least half of the readers segmented it (2 of 4, 2 of 3)"
MAJORITY_LEVEL = 0.5
STAPLE_THRESHOLD = 0.5

# Keeps 0.75 of 4 readers at exactly 3, despite rounding.
_ROUNDING = 1e-6


def majority_of_votes(votes: IntArray, num_readers: int, ties: Ties = "inside") -> BoolArray:
    """Return the majority's mask, from the number of readers who segmented each voxel."""
    half = num_readers / 2
    return votes >= half if ties == "inside" else votes > half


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


def level_mask(readers: ReaderBits, num_readers: int, level: str | float) -> BoolArray:
    """Return the voxels that at least a share of the readers segmented; see `min_votes`."""
    return count_readers(readers) >= min_votes(num_readers, level)


def min_votes(num_readers: int, consensus: str | float) -> int:
    """Return how many readers must segment a voxel, for `majority` or a share of the readers.

    Raises:
        InputError: If the consensus is neither.
    """
    try:
        level = MAJORITY_LEVEL if consensus == "majority" else float(consensus)
    except ValueError:
        level = math.nan
    if not 0 < level <= 1:
        raise InputError(
            f"the consensus {consensus!r} is unknown",
            "majority, staple, a level above 0 and up to 1, or reader1, reader2, ..",
            "correct `consensus`",
        )
    return max(math.ceil(level * num_readers - _ROUNDING), 1)


def missing_reader_error(reader: int, num_readers: int) -> InputError:
    """Return the error for a consensus that names a reader, counted from 0, whom a sample lacks."""
    return InputError(
        f"reader {reader + 1} was requested for a nodule with {num_readers} readers",
        f"one of reader 1 to {num_readers}",
        "choose another reader, or select nodules with enough readers",
    )


def reader_mask(readers: ReaderBits, num_readers: int, reader: int) -> BoolArray:
    """Return the mask of one reader, counted from 0, in the shape of `readers`.

    Raises:
        InputError: If the sample has no such reader.
    """
    used_bits = int(np.bitwise_or.reduce(readers, axis=None))
    has_voxels = reader in reader_indices(used_bits)
    # A reader without a voxel may still exist, with an empty mask. If no higher bit is used, the
    # readers are taken to be 0 to num_readers - 1. Otherwise, it is unknown which ones exist.
    are_first_readers = used_bits >> num_readers == 0
    has_empty_mask = are_first_readers and 0 <= reader < num_readers
    if not (has_voxels or has_empty_mask):
        raise missing_reader_error(reader, num_readers)
    return (np.asarray(readers) >> reader & 1).astype(bool)


def consensus_mask(
    readers: ReaderBits, num_readers: int, staple: FloatArray | None, consensus: str | float
) -> BoolArray:
    """Return the reference mask that the setting `consensus` defines.

    Args:
        readers: The readers' masks of one structure, (z, y, x).
        num_readers: How many readers there are.
        staple: STAPLE's probability, (z, y, x). Only the rule `staple` needs it.
        consensus: `majority` (at least half of the readers), `staple` (a probability of at least
            0.5), a share of the readers in (0, 1], or one of them: `reader1`, `reader2`, ...

    Raises:
        InputError: If the rule is unknown, or names a reader that the sample doesn't have.
        ValueError: If the rule is `staple`, and STAPLE's probability is missing.
    """
    rule = str(consensus)
    if rule == "staple":
        if staple is None:
            raise ValueError("the consensus staple needs STAPLE's probability")
        return np.asarray(staple, dtype=np.float32) >= STAPLE_THRESHOLD
    if (number := single_reader(rule)) is not None:
        return reader_mask(readers, num_readers, number - 1)
    return level_mask(readers, num_readers, consensus)


def single_reader(consensus: str | float) -> int | None:
    """Return the number in a consensus such as `reader2`; None for any other."""
    match = re.fullmatch(r"reader(\d+)", str(consensus))
    return int(match[1]) if match else None


def consensus_table(
    table: ReaderBits, labelled_by: ReaderBits, staple: FloatArray | None, consensus: float | str
) -> BoolArray:
    """Return the `consensus_mask` for each row of a label map's table: (value, structure).

    Args:
        table: The `LabelMap.table`.
        labelled_by: The bits of those who annotated each structure. If nobody did, it is empty.
        staple: The `staple_table`, if that is the consensus.
        consensus: As in `consensus_mask`.
    """
    is_inside = np.zeros(table.shape, bool)
    for structure, bits in enumerate(labelled_by.tolist()):
        if bits:
            probability = None if staple is None else staple[:, structure]
            is_inside[:, structure] = consensus_mask(
                table[:, structure], bits.bit_count(), probability, consensus
            )
    return is_inside


def leave_one_out_mask(
    readers: ReaderBits, num_readers: int, left_out: int, ties: Ties = "inside"
) -> BoolArray:
    """Return the majority's mask without one reader, in the shape of `readers`.

    `left_out` counts from 0. `num_readers` includes that reader, and must be at least 2.
    """
    other_readers = readers & ~readers.dtype.type(1 << left_out)
    return majority_of_votes(count_readers(other_readers), num_readers - 1, ties)


def count_patterns(readers: ReaderBits) -> tuple[IntArray, IntArray]:
    """Return the distinct values of `readers`, ascending from 0, and how many voxels have each."""
    # Most voxels are background, which needs no sorting.
    patterns, counts = np.unique(readers[readers != 0], return_counts=True)
    return np.insert(patterns, 0, 0), np.insert(counts, 0, readers.size - counts.sum())


def staple_table(masks: LabelMap, labelled_by: ReaderBits, coverage: Array) -> FloatArray:
    """Estimate STAPLE in each structure's padded box. It is 0 outside all masks.

    The padding continues beyond the image's border, so that cropping an image changes nothing.

    Args:
        masks: An image's masks.
        labelled_by: The bits of those who annotated each structure, even with an empty mask.
        coverage: The voxels that count, (z, y, x).

    Returns:
        The probability for each row of the masks' table: float32 (value, structure).
    """
    probabilities = np.zeros(masks.table.shape, np.float32)
    for structure, bits in enumerate(labelled_by.tolist()):
        patterns = masks.table[:, structure]
        # A pattern that only uncovered voxels have keeps this share.
        probabilities[:, structure] = share_of_readers(patterns, max(bits.bit_count(), 1))
        box = masks.box(structure, margin=PADDING_VOX)
        covered, counts = count_patterns(masks.readers(structure, box)[coverage[box] > 0])
        counts[0] += _count_padding_beyond(masks.box(structure), box, masks.shape)
        if covered.any():
            seen = covered[counts > 0]
            votes = (seen[:, None] >> np.array(reader_indices(bits)) & 1) > 0
            estimates = staple_of_patterns(votes, counts[counts > 0])
            rows = np.isin(patterns, seen) & (patterns != 0)
            probabilities[rows, structure] = estimates[np.searchsorted(seen, patterns[rows])]
    return probabilities


def lesion_staple_table(masks: LabelMap) -> FloatArray:
    """Return the `staple_table` of one lesion's masks, such as a nodule's in its cube.

    All of its readers marked the lesion. So an empty mask is no vote against it, and is left out.
    The padding also counts where the scan has no data.
    """
    with_voxels = np.bitwise_or.reduce(masks.table, axis=0)
    return staple_table(masks, with_voxels, coverage=np.ones(masks.shape, bool))


def _count_padding_beyond(
    tight: tuple[slice, ...], clipped: tuple[slice, ...], shape: tuple[int, ...]
) -> int:
    """Return how many voxels a padded box has lost by being clipped to its image."""
    padded_sides = [
        # A 2D image isn't padded across its slice.
        side.stop - side.start + (2 * PADDING_VOX if length > 1 else 0)
        for side, length in zip(tight, shape, strict=True)
    ]
    return int(math.prod(padded_sides) - math.prod(side.stop - side.start for side in clipped))
