"""Allow for a rare failure that a small sample lacks, in the interval of a bounded score's mean.

A model that misses one lesion in twenty misses none in 60 % of the samples of ten patients, and no
resample of such a sample can show a miss. So each resample gets one more patient: with the lowest
possible score for the lower limit, and with the highest for the upper limit. That patient's share
of the mean is Beta(1, patients), as in the Bayesian bootstrap.

Source: Gaffke 2005 and Learned-Miller 2019 (arXiv 1905.06208), with ordinary resamples of the
observed patients. `quorum.metrics.intervals` does the same for proportions and AUROCs.
tests/bench/bench_mean_intervals.py measures the coverage.
"""

import functools
import math
from typing import NamedTuple

import numpy as np

from quorum.core.arrays import FloatArray

# ASSUME: from 150 patients on, the added patient widens an interval by at most a sixth. So many
# show a failure rate of 2.5 % with a probability of 98 %; allowing for any rarer one would triple
# the interval of similar scores (choice).
_MANY_PATIENTS = 150
_MAX_WIDENING = 1 / 6


class Bounds(NamedTuple):
    """The lowest and highest value of an unseen patient. An infinite end gets no such patient."""

    lowest: float
    highest: float

    @property
    def of_difference(self) -> Bounds:
        """Those of the difference between two such values."""
        return Bounds(self.lowest - self.highest, self.highest - self.lowest)


SCORE = Bounds(0, 1)
"""Of a score such as the Dice."""
DIFFERENCE = SCORE.of_difference
"""Of the difference between two such scores."""
LEAD_OVER_READERS = Bounds(-1, 0.5)
"""Of a model's score minus its readers' mean. One failure among two readers gives it a half."""
UNBOUNDED = Bounds(-math.inf, math.inf)
"""Of a distance or a volume. Its interval only holds for errors like those in the sample."""


def with_unseen_patient(
    plausible: FloatArray, resampled: FloatArray, num_patients: int, bounds: Bounds
) -> FloatArray:
    """Widen an interval of a mean, so that it allows for one more patient at either bound.

    Args:
        plausible: Values whose percentiles are the interval: (resamples, ...).
        resampled: The mean of each resample, in the order in which they were drawn; the same shape.
        num_patients: How many patients each resample has.
        bounds: The added patient's value for the lower limit, and for the upper limit.

    Returns:
        Values of the same shape, whose percentiles are the wider interval.
    """
    if bounds == UNBOUNDED:
        return plausible
    shares = _added_shares(num_patients, len(resampled))
    # Transposed, the resamples are the last axis.
    lows = highs = resampled.T
    if math.isfinite(bounds.lowest):
        lows = lows - shares * np.maximum(lows - bounds.lowest, 0)
    if math.isfinite(bounds.highest):
        highs = highs + shares * np.maximum(bounds.highest - highs, 0)
    widened = widest(plausible, lows.T, highs.T)
    if num_patients < _MANY_PATIENTS:
        return widened
    ordered = np.sort(plausible.T).T
    reach = _MAX_WIDENING * np.abs(ordered - ordered[len(ordered) // 2])
    limited: FloatArray = np.clip(widened, ordered - reach, ordered + reach)
    return limited


def widest(*plausible: FloatArray) -> FloatArray:
    """Return ascending values (resamples, ...) whose intervals contain those of all the arrays."""
    ordered = np.sort([values.T for values in plausible])
    is_lower_half = np.arange(ordered.shape[-1]) < ordered.shape[-1] / 2
    outermost: FloatArray = np.where(is_lower_half, ordered.min(axis=0), ordered.max(axis=0))
    return outermost.T


@functools.lru_cache(maxsize=64)
def _added_shares(num_patients: int, num_resamples: int) -> FloatArray:
    """Return the added patient's share of each resample: evenly spaced quantiles, shuffled."""
    ranks = np.random.default_rng(0).permutation(num_resamples)
    shares: FloatArray = 1 - ((ranks + 0.5) / num_resamples) ** (1 / num_patients)
    shares.setflags(write=False)
    return shares
