"""Agreement between readers of any structure, computed from counts of each bit pattern."""

from itertools import combinations

import numpy as np

from quorum.samples.consensus import reader_indices

PATTERNS = np.arange(256)
VOTES = np.array([int(pattern).bit_count() for pattern in PATTERNS])


def reader_agreement(readers, reader_bits: int, voxel_mm3: float) -> dict:
    """Return volumes at three levels of consensus, and the Dice between readers.

    pairs_dice is the mean over pairs of readers, others_dice that of each reader with the majority
    of the others; nan if there is only one reader or nobody outlined anything. Bit k of
    `reader_bits` is set if reader k + 1 looked at the image.
    """
    counts = np.bincount(np.ravel(readers), minlength=len(PATTERNS))
    num_readers = int(reader_bits).bit_count()

    def dice(one, other):
        size = counts[one].sum() + counts[other].sum()
        return 2 * counts[one & other].sum() / size if size else np.nan

    own = [PATTERNS >> reader & 1 > 0 for reader in reader_indices(reader_bits)]
    pairs = [dice(one, other) for one, other in combinations(own, 2)]
    # Half of the others are a majority, as in quorum.samples.consensus.
    beside = [dice(one, 2 * (VOTES - one) >= num_readers - 1) for one in own if num_readers > 1]
    levels = {"any": 1, "majority": max(num_readers / 2, 1), "all": max(num_readers, 1)}
    return {
        **{f"volume_{k}_mm3": counts[v <= VOTES].sum() * voxel_mm3 for k, v in levels.items()},
        "pairs_dice": np.mean(pairs) if pairs else np.nan,
        "others_dice": np.mean(beside) if beside else np.nan,
    }
