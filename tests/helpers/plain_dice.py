"""The Dice coefficient without Quorum's code, to check that code."""

import numpy as np


def dice(first: np.ndarray, second: np.ndarray) -> float:
    """Return the Dice of two masks, of which at least one has a voxel."""
    sizes = np.count_nonzero(first) + np.count_nonzero(second)
    return 2 * np.count_nonzero(np.logical_and(first, second)) / sizes
