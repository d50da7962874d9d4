"""Ordinal encoding of the nine ratings, and its conversion back to ratings.

A scale from 1 to 5 has four *steps*, "over 1" to "over 4". The share of the readers over each step
describes their distribution. So one output holds the rating (the mean), the readers' disagreement
(the spread), and how many of them suspect malignancy (the share over 3).

Source: Frank and Hall 2001 (doi 10.1007/3-540-44795-4_13), ordinal classification by its steps.
"""

from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from quorum.chest.rating_scales import MIDDLE, RATINGS, SCALES
from quorum.core.arrays import FloatArray

STEPS = [(row, level) for row, name in enumerate(RATINGS) for level in SCALES[name][:-1]]
"""The network's outputs: the rating's index in `RATINGS`, and the level that it exceeds."""
SUSPICION_ROW = RATINGS.index("malignancy")
SUSPICIOUS_STEP = STEPS.index((SUSPICION_ROW, MIDDLE))
"""The output that holds the share of the readers who suspect malignancy."""

ROW_OF_STEP = np.array([row for row, _ in STEPS])


class Moments(NamedTuple):
    """The distribution of each rating over the readers."""

    mean: FloatArray
    """(n, 9)."""
    spread: FloatArray
    """The standard deviation: (n, 9)."""


def moments(shares: ArrayLike) -> Moments:
    """Return each rating's mean and standard deviation.

    `shares` (n, steps) are the shares of the readers above each level in `STEPS`.
    """
    means = []
    spreads = []
    for row in range(len(RATINGS)):
        shares_of_rating = np.asarray(shares, float)[:, row == ROW_OF_STEP]
        # A network's shares needn't fall from step to step, as real ones do, so each is capped
        # at the one before.
        survival = np.minimum.accumulate(shares_of_rating, axis=1)
        # A rating is 1 plus the number of steps that it passes. Passing step k (from 0) takes that
        # number from k to k + 1, so it adds 1 to the number, and 2 k + 1 to its square.
        mean_passed = survival.sum(1)
        mean_square = survival @ (2 * np.arange(survival.shape[1]) + 1)
        means.append(1 + mean_passed)
        spreads.append(np.sqrt(np.maximum(mean_square - mean_passed**2, 0)))
    return Moments(np.stack(means, 1), np.stack(spreads, 1))


def most_frequent_level(shares: FloatArray, name: str) -> int:
    """Return the level of a rating that most readers give, from one nodule's shares (steps,).

    The shares are those of the readers above each level in `STEPS`.
    """
    is_step_of_rating = RATINGS.index(name) == ROW_OF_STEP
    # Predicted shares may rise from one level to the next, which real ones can't.
    share_over = np.minimum.accumulate(shares[is_step_of_rating])
    # A level's share is the drop from the level below. All readers reach the lowest level, and
    # none is over the highest.
    share_at_level = -np.diff([1, *share_over, 0])
    return SCALES[name][share_at_level.argmax()]
