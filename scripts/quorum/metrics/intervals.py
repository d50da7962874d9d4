"""Confidence intervals of bounded measures, such as a sensitivity or an AUROC, in small samples.

A small sample often lacks the rare errors, and no resample can show them: 10 of 10 would get the
percentile interval 1 to 1. So the lower limit allows for one more patient with the worst possible
result, and the upper limit for one with the best. For a proportion with one sample per patient,
that is exactly the interval of Clopper and Pearson (1934).

Source: for means, Gaffke 2005 and Learned-Miller 2019 (arXiv 1905.06208); for the AUROC, Benavoli
2015 (arXiv 1402.2755). As in Korn and Graubard 1998, each limit is taken from a beta distribution
that is fitted to the variance between patients. tests/bench/bench_intervals.py measures coverage.
"""

from collections.abc import Sequence

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike

from quorum.core.arrays import Array, FloatArray
from quorum.metrics.bootstrap import (
    MIN_PATIENTS,
    SIGNIFICANCE_LEVEL,
    Bootstrap,
    CohortEstimate,
    Estimate,
)
from quorum.metrics.classification import weighted_auc

# ASSUME: a measure has no interval if a class that it rests on has fewer than 5 patients, who say
# too little about its spread (choice; tests/bench/bench_intervals.py).
MIN_PATIENTS_PER_CLASS = 5


def proportion(values: ArrayLike, patients: ArrayLike) -> CohortEstimate:
    """Return a proportion of samples, such as a sensitivity, with its 95 % interval.

    Args:
        values: Whether each sample is a success, or its share of successes. A nan is left out.
        patients: Each sample's patient. Below `MIN_PATIENTS_PER_CLASS`, there is no interval.
    """
    is_known = np.isfinite(np.asarray(values, float))
    shares = np.asarray(values, float)[is_known]
    patients = np.asarray(patients)[is_known]
    if not len(shares):
        return CohortEstimate(np.nan, np.nan, np.nan, num_samples=0, num_patients=0)
    value = float(shares.mean())
    residuals = np.bincount(pd.factorize(patients)[0], shares - value)
    variance = (residuals**2).sum() / len(shares) ** 2
    low, high = _limits(value, variance, [patients])
    return CohortEstimate(value, low, high, len(shares), len(residuals))


def bounded_estimate(
    values: FloatArray, groups: Sequence[ArrayLike], *, is_signed: bool = False
) -> Estimate:
    """Return a measure between 0 and 1 with its 95 % interval, from its resamples.

    Args:
        values: (1 + resamples,): the value for the data as they are, then for each resample.
        groups: For each class that the measure rests on, its samples' patients. If one has fewer
            than `MIN_PATIENTS_PER_CLASS`, there is no interval.
        is_signed: Whether the measure is between -1 and 1 instead, as a difference is.
    """
    value = float(values[0])
    resampled = values[1:][np.isfinite(values[1:])]
    if np.isnan(value) or not len(resampled):
        return Estimate(value, np.nan, np.nan)
    if not is_signed:
        return Estimate(value, *_limits(value, float(resampled.var()), groups))
    low, high = _limits((value + 1) / 2, float(resampled.var()) / 4, groups)
    return Estimate(value, 2 * low - 1, 2 * high - 1)


def estimate_auc(
    scores: ArrayLike, is_positive: ArrayLike, patients: ArrayLike, bootstrap: Bootstrap
) -> Estimate:
    """Return one model's AUROC with its 95 % interval. The arrays are (samples,)."""
    areas = bootstrap.resample(lambda weights: weighted_auc(scores, is_positive, weights), patients)
    return bounded_estimate(areas, patients_by_class(patients, is_positive))


def patients_by_class(patients: ArrayLike, is_positive: ArrayLike) -> list[Array]:
    """Return the patients of the positive samples, and those of the negative ones."""
    patients = np.asarray(patients)
    is_positive = np.asarray(is_positive, bool)
    return [patients[is_positive], patients[~is_positive]]


def why_no_interval(patients: str = "patients", *, has_classes: bool) -> str:
    """Return the sentence that explains a missing interval, given what patients are called."""
    which = f", and {MIN_PATIENTS_PER_CLASS} in each class" if has_classes else " with that score"
    return (
        f"An interval needs at least {MIN_PATIENTS} {patients}{which}; with fewer, it would be "
        "unreliable."
    )


def _limits(value: float, variance: float, groups: Sequence[ArrayLike]) -> tuple[float, float]:
    samples_per_patient = [np.bincount(pd.factorize(np.asarray(group))[0]) for group in groups]
    if min(map(len, samples_per_patient), default=0) < MIN_PATIENTS_PER_CLASS:
        return np.nan, np.nan
    # Kish's effective number of patients, which is lower if a few of them have most samples.
    sizes = np.array([counts.sum() ** 2 / (counts**2).sum() for counts in samples_per_patient])
    return _lower_limit(value, variance, sizes), 1 - _lower_limit(1 - value, variance, sizes)


def _lower_limit(value: float, variance: float, sizes: FloatArray) -> float:
    """Return the lower limit of a measure, given each class's effective number of patients."""
    from scipy.special import betaincinv

    if value <= 0:
        return 0.0
    # The classes share the added patient: each gets 1 if it is alone, and √2 - 1 if there are two.
    added = 2 ** (1 / len(sizes)) - 1
    # The observed patients keep a share of each class's weight, distributed as Beta(size, added).
    mean_kept = np.prod(sizes / (sizes + added))
    mean_square_kept = mean_kept * np.prod((sizes + 1) / (sizes + added + 1))
    # No measure from 0 to 1 varies more than a coin does. The factor is the Bayesian bootstrap's.
    smallest = float(sizes.min())
    variance = min(variance, value * (1 - value)) * smallest / (smallest + 1)

    mean = value * mean_kept
    total_variance = (value**2 + variance) * mean_square_kept - mean**2
    concentration = mean * (1 - mean) / total_variance - 1
    alpha, beta = mean * concentration, (1 - mean) * concentration
    return float(betaincinv(alpha, beta, SIGNIFICANCE_LEVEL / 2))
