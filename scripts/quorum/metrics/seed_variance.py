"""Test a difference between two methods, whose scores vary with patients and training seeds."""

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from quorum.core.arrays import FloatArray
from quorum.metrics.bootstrap import SIGNIFICANCE_LEVEL, Difference, sum_by_patient

_SMALLEST_P = 1e-12


class Variance(NamedTuple):
    """The squared standard error of a mean, with its degrees of freedom."""

    value: float
    degrees_of_freedom: float

    @staticmethod
    def between_seeds(scores: ArrayLike) -> "Variance | None":
        """Return that of a method's mean score, given each seed's; None for a single seed."""
        values = np.asarray(scores, float)
        if len(values) < 2:
            return None
        return Variance(float(values.var(ddof=1)) / len(values), len(values) - 1)

    @staticmethod
    def between_patients(values: FloatArray, patients: ArrayLike) -> "Variance":
        """Return the cluster-robust variance of the mean of (samples,) of several patients."""
        residuals = sum_by_patient(values - values.mean(), patients) / len(values)
        return Variance(len(residuals) * float(residuals.var(ddof=1)), len(residuals) - 1)


def difference_of_methods(
    value: float, patients: Variance, seeds: Sequence[Variance]
) -> Difference:
    """Return a difference with the 95 % interval and the p value that include both variances.

    The half-widths of Student's interval over patients and of Welch's over seeds are added in
    quadrature. The p value is the level at which this interval reaches 0. A single t test with
    pooled degrees of freedom rejects too often with two or three seeds.

    Source: the method of variance estimates recovery (Zou and Donner 2008, doi 10.1002/sim.3095).

    Args:
        value: The mean paired difference.
        patients: Its variance between patients, after averaging each method's seeds.
        seeds: Each method's variance between its seeds.
    """
    from scipy.optimize import brentq
    from scipy.special import stdtrit

    parts = (patients, _welch_sum(seeds))

    def half_width(level: float) -> float:
        squares = [part.value * stdtrit(part.degrees_of_freedom, level / 2) ** 2 for part in parts]
        return math.sqrt(sum(squares))

    if np.isclose(value, 0):
        p_value = 1.0
    elif abs(value) >= half_width(_SMALLEST_P):
        p_value = _SMALLEST_P
    else:
        p_value = brentq(lambda level: half_width(level) - abs(value), _SMALLEST_P, 1)
    margin = half_width(SIGNIFICANCE_LEVEL)
    return Difference(value, value - margin, value + margin, p_value)


def _welch_sum(parts: Sequence[Variance]) -> Variance:
    total = sum(part.value for part in parts)
    if not total:
        return parts[0]
    reciprocal = sum((part.value / total) ** 2 / part.degrees_of_freedom for part in parts)
    return Variance(total, 1 / reciprocal)
