"""Test a difference between two methods, whose scores vary with the patients and the trainings."""

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike

from quorum.core.arrays import FloatArray
from quorum.metrics.bootstrap import SIGNIFICANCE_LEVEL, SMALLEST_P, Difference, sum_by_patient


class Variance(NamedTuple):
    """The squared standard error of a mean, with its degrees of freedom."""

    value: float
    degrees_of_freedom: float

    @staticmethod
    def between_seeds(scores: ArrayLike) -> Variance | None:
        """Return that of a method's mean score, given each seed's; None for a single seed."""
        values = np.asarray(scores, float)
        if len(values) < 2:
            return None
        return Variance(float(values.var(ddof=1)) / len(values), len(values) - 1)

    @staticmethod
    def between_folds(differences: pd.Series, sizes: pd.Series) -> Variance | None:
        """Return the jackknife variance of a pooled difference; None for a single fold.

        Both series are indexed by fold: its mean difference, or nan, and its number of samples.
        """
        differences = differences.dropna()
        if len(differences) < 2:
            return None
        sizes = sizes[differences.index]
        sums = differences * sizes
        without_each = (sums.sum() - sums) / (sizes.sum() - sizes)
        # Folds of unequal sizes count as fewer (Kish's effective sample size).
        num_effective = max(2.0, float(sizes.sum() ** 2 / (sizes**2).sum()))
        return Variance((len(sums) - 1) * float(without_each.var(ddof=0)), num_effective - 1)

    @staticmethod
    def between_patients(values: FloatArray, patients: ArrayLike) -> Variance:
        """Return the cluster-robust variance of the mean of (samples,) of several patients."""
        residuals = sum_by_patient(values - values.mean(), patients) / len(values)
        return Variance(len(residuals) * float(residuals.var(ddof=1)), len(residuals) - 1)


class TrainingScores(NamedTuple):
    """A method's score for each seed, and for each fold. Both series are indexed by these."""

    by_seed: pd.Series
    by_fold: pd.Series
    fold_sizes: pd.Series
    """The weight of each fold, such as its number of samples."""


class TrainingVariance(NamedTuple):
    """How much the difference between two methods varies with their trainings."""

    seeds: Sequence[Variance]
    """Each method's variance between its seeds; empty unless both have several."""
    folds: Variance | None
    """The difference's variance between folds, if the methods share several."""


def training_variance(first: TrainingScores, second: TrainingScores) -> TrainingVariance | None:
    """Return the randomness of training in the difference between two methods.

    Every claim that one method is better takes it from here. None means that it can't be
    estimated, because a method was trained only once. Then no difference may be claimed.
    """
    of_first, of_second = (
        Variance.between_seeds(each.by_seed.dropna()) for each in (first, second)
    )
    seeds = [of_first, of_second] if of_first and of_second else []
    folds = Variance.between_folds(first.by_fold - second.by_fold, first.fold_sizes)
    return TrainingVariance(seeds, folds) if seeds or folds else None


def difference_of_methods(
    value: float, patients: Variance, training: TrainingVariance
) -> Difference:
    """Return a difference with the 95 % interval and the p value that include the trainings.

    The interval is the wider of two, and the p value is the level at which it reaches 0:

    - Student's over the folds, whose differences vary with both their trainings and their patients.
    - Student's over the patients, whose half-width is added in quadrature to that over the seeds.
      A single t test with pooled degrees of freedom rejects too often with two or three seeds.

    Source: the method of variance estimates recovery (Zou and Donner 2008, doi 10.1002/sim.3095).

    Args:
        value: The mean paired difference.
        patients: Its variance between patients, after averaging each method's seeds.
        training: Its variance between trainings.
    """
    from scipy.optimize import brentq
    from scipy.special import stdtrit

    seeds, folds = training
    # With unequal numbers of seeds, Welch's test rejects up to 12 % of equal methods. Each method
    # then keeps its own degrees of freedom (Banerjee 1961).
    if len({part.degrees_of_freedom for part in seeds}) == 1:
        seeds = [_welch_sum(seeds)]

    def half_width(level: float) -> float:
        def of(part: Variance) -> float:
            return -float(stdtrit(part.degrees_of_freedom, level / 2)) * math.sqrt(part.value)

        return max(math.hypot(of(patients), *map(of, seeds)), of(folds) if folds else 0)

    margin = half_width(SIGNIFICANCE_LEVEL)
    if np.isclose(value, 0):
        p_value = 1.0
    elif np.isclose(margin, 0):
        # Equal differences allow no t test. This is the sign test's p.
        p_value = max(2.0**-patients.degrees_of_freedom, SMALLEST_P)
    elif abs(value) >= half_width(SMALLEST_P):
        p_value = SMALLEST_P
    else:
        p_value = brentq(lambda level: half_width(level) - abs(value), SMALLEST_P, 1)
    return Difference(value, value - margin, value + margin, p_value)


def _welch_sum(parts: Sequence[Variance]) -> Variance:
    total = sum(part.value for part in parts)
    if not total:
        return parts[0]
    reciprocal = sum((part.value / total) ** 2 / part.degrees_of_freedom for part in parts)
    return Variance(total, 1 / reciprocal)
