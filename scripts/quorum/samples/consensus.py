"""Consensus masks of several readers, from a uint8 array whose bit k is reader k + 1."""

import math

import numpy as np

from quorum.core.errors import InputError

# ASSUME: a voxel outlined by exactly half of the readers is inside (2 of 4; pylidc's consensus at
# its default level of 0.5 does the same).
TIE_RULE = "a voxel is inside when at least half of the readers outlined it (2 of 4, 2 of 3)"
MAJORITY_LEVEL = 0.5
STAPLE_THRESHOLD = 0.5
# ASSUME: STAPLE sees the box of all readers' voxels plus a fixed padding; with a tight box, 20 of
# 222 nodules differ from the majority vote by more than 10 % in size, with a padding of 8 voxels
# fewer than a tenth do (measured on LIDC-IDRI), so the padding is stored with the shard.
STAPLE_RULE = (
    "SimpleITK STAPLE of the readers' masks on the cube's grid, in the box of all their voxels "
    "padded by staple_padding_vox; readers without a voxel are left out; where fewer than two are "
    "left, all agree, or STAPLE does not converge to a number: the readers' share"
)


def dice(mask_a: np.ndarray, mask_b: np.ndarray) -> float:
    """Return 2|A and B| / (|A| + |B|): 0 if one mask is empty, nan if both are."""
    total = np.count_nonzero(mask_a) + np.count_nonzero(mask_b)
    return 2.0 * np.count_nonzero(mask_a & mask_b) / total if total else float("nan")


def reader_indices(reader_bits) -> list:
    """Return the readers in a byte, from 0; some samples may lack the first one's outline."""
    return [number for number in range(8) if int(reader_bits) >> number & 1]


def count_readers(readers) -> np.ndarray:
    """Return how many readers outlined each voxel: uint8, the shape of `readers`."""
    return np.bitwise_count(np.asarray(readers, dtype=np.uint8))


def share_of_readers(readers, num_readers) -> np.ndarray:
    """Return the share of the readers who outlined each voxel: float32, 0 to 1."""
    return count_readers(readers).astype(np.float32) / np.float32(num_readers)


def level_mask(readers, num_readers: int, level: float) -> np.ndarray:
    """Return where at least the share `level`, in (0, 1], of the readers agree: bool."""
    if not 0 < level <= 1 or num_readers < 1:
        raise ValueError(f"level {level} of {num_readers} readers; expected (0, 1] and at least 1")
    # In whole readers, so that 0.75 of 4 is exactly 3 despite rounding.
    return count_readers(readers) >= math.ceil(level * num_readers - 1e-6)


def reader_mask(readers, num_readers: int, reader: int) -> np.ndarray:
    """Return the mask of one reader, counted from 0 (bit `reader`): bool."""
    marked = int(np.bitwise_or.reduce(readers, axis=None))
    # Without an outline, a reader is one of the first ones, unless others were left out.
    is_first = 0 <= reader < num_readers and not marked >> num_readers
    if not (is_first or (reader >= 0 and marked >> reader & 1)):
        raise InputError(
            f"reader {reader + 1} was requested for a nodule with {num_readers} readers",
            f"one of reader 1 to {num_readers}",
            "choose another reader, or select nodules with enough readers",
        )
    return (np.asarray(readers) >> reader & 1).astype(bool)


def consensus_mask(readers, num_readers: int, staple, consensus) -> np.ndarray:
    """Return the reference mask defined by the configuration's `consensus`: bool (z, y, x).

    That is `majority` (at least half), `staple` (a probability of at least 0.5 in `staple`), a
    level in (0, 1] (at least that share), or `reader1`, `reader2`, .. (only that reader).
    """
    text = str(consensus)
    if text == "majority":
        return level_mask(readers, num_readers, MAJORITY_LEVEL)
    if text == "staple":
        return np.asarray(staple, dtype=np.float32) >= STAPLE_THRESHOLD
    if text.startswith("reader") and text[6:].isdigit():
        return reader_mask(readers, num_readers, int(text[6:]) - 1)
    try:
        return level_mask(readers, num_readers, float(text))
    except ValueError:
        raise InputError(
            f"the consensus {consensus!r} is unknown",
            "majority, staple, a level above 0 and up to 1, or reader1, reader2, ..",
            "correct `consensus` in the configuration",
        ) from None


def leave_one_out_mask(readers, num_readers: int, left_out: int) -> np.ndarray:
    """Return the majority of at least 2 readers except one, counted from 0: bool."""
    others = np.asarray(readers, dtype=np.uint8) & np.uint8(0xFF & ~(1 << left_out))
    return level_mask(others, num_readers - 1, MAJORITY_LEVEL)


def staple_probability(readers: np.ndarray, num_readers: int) -> np.ndarray:
    """Return STAPLE's probability that a voxel is inside, in a box that is already padded.

    Readers are weighted by their agreement (Warfield, Zou and Wells 2004, IEEE TMI 23(7), 903-921).
    float64 (z, y, x), 0 to 1; all 0 if no reader marked a voxel.
    """
    masks = [(readers >> k & 1).astype(np.uint8) for k in range(num_readers)]
    marked = [mask for mask in masks if mask.any()]
    if len(marked) < 2 or all(np.array_equal(marked[0], mask) for mask in marked[1:]):
        share = sum(marked) / len(marked) if marked else np.zeros(readers.shape)
        return np.asarray(share, np.float64)
    import SimpleITK as sitk

    staple = sitk.STAPLEImageFilter()
    staple.SetForegroundValue(1)
    staple.SetNumberOfThreads(1)  # for the same sums on every machine
    found = staple.Execute([sitk.GetImageFromArray(mask) for mask in marked])
    probability = sitk.GetArrayFromImage(found)
    if not np.isfinite(probability).all():
        return share_of_readers(readers, num_readers).astype(np.float64)
    return np.clip(probability, 0, 1)
