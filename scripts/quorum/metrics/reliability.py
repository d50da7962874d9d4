"""Inter-rater reliability: Krippendorff's alpha, kappa, the ICC, positive agreement.

Each is a function of sums over cases, so a resample of patients only needs a weighted sum (see
`Bootstrap.interval`). So each comes as two functions: one gives the cases' terms, the other the
statistic of their sums. Tests compare them with the libraries krippendorff and pingouin.

Source: Krippendorff 2011, Computing Krippendorff's alpha-reliability; Shrout and Fleiss 1979, doi
10.1037/0033-2909.86.2.420; Cohen 1960 and 1968; Fleiss 1971; Gwet 2008, doi
10.1348/000711006X126600.
"""

import functools
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Literal, TypeAlias

import numpy as np
from numpy.typing import ArrayLike

from quorum.core.arrays import FloatArray, IntArray
from quorum.metrics.bootstrap import Bootstrap, CohortEstimate

MeasurementLevel: TypeAlias = Literal["nominal", "ordinal"]

_NUM_ICC_TERMS = 6
# Samples of skewed values, such as counts, mostly lack the largest ones, and have too low an ICC.
# This factor on the logarithm of 1 - ICC makes up for that (tests/bench/bench_measurements.py).
_UPPER_STRETCH = 1.5


def estimate(
    terms: FloatArray,
    patients: ArrayLike,
    statistic: Callable[[FloatArray], FloatArray],
    bootstrap: Bootstrap,
    resampled: Callable[[FloatArray], FloatArray] | None = None,
    *,
    is_expanded: bool = False,
) -> CohortEstimate:
    """Return a statistic of the cases' summed terms, with its interval.

    The arguments are those of `Bootstrap.interval`: `terms` is (cases, ...). `resampled` replaces
    the statistic in the resamples, if it has more to vary than patients.
    """
    low, high = bootstrap.interval(terms, patients, resampled or statistic, is_expanded=is_expanded)
    value = float(statistic(terms.sum(axis=0)))
    return CohortEstimate(value, low, high, len(terms), len(np.unique(np.asarray(patients))))


def allowing_for_skew(icc: CohortEstimate) -> CohortEstimate:
    """Return an ICC of counts, sizes or intensities with a higher upper end."""
    if not icc.value < icc.high < 1:
        return icc
    shortfall = 1 - icc.value
    return replace(icc, high=1 - shortfall * ((1 - icc.high) / shortfall) ** _UPPER_STRETCH)


def value_counts(ratings: Sequence[Sequence[float]], scale: Sequence[int]) -> IntArray:
    """Return how often each value of a scale was given to each case: (cases, scale).

    Args:
        ratings: The readers' ratings of each case. Those that aren't on the scale are left out.
        scale: The possible values.
    """
    counts = [case_ratings.count(value) for case_ratings in ratings for value in scale]
    return np.array(counts, int).reshape(len(ratings), len(scale))


def coincidences(counts: IntArray) -> FloatArray:
    """Return each case's coincidence matrix from its `value_counts`: (cases, scale, scale).

    It holds the pairs of values from two readers, divided by the number of values minus 1. A case
    with fewer than two values has no pairs.
    """
    num_values = counts.sum(axis=1, dtype=float)
    pairs = counts[:, :, None] * counts[:, None, :]
    # No reader is paired with themselves.
    diagonal = np.arange(counts.shape[1])
    pairs[:, diagonal, diagonal] -= counts
    weights = np.divide(1.0, num_values - 1, out=np.zeros_like(num_values), where=num_values > 1)
    matrices: FloatArray = pairs * weights[:, None, None]
    return matrices


@np.errstate(invalid="ignore", divide="ignore")
def krippendorff_alpha(matrix: FloatArray, level: MeasurementLevel) -> FloatArray:
    """Return alpha of summed `coincidences`, (..., scale, scale); nan if all values are equal.

    Alpha is 1 minus the ratio of two mean distances: between two values of the same case
    (observed), and between any two values (expected by chance).
    """
    marginals = matrix.sum(axis=-1)  # how often each value of the scale was given
    if level == "nominal":
        distances: FloatArray = 1.0 - np.eye(matrix.shape[-1])
    else:
        # The squared number of values in between, counting half of both ends.
        midranks = np.cumsum(marginals, axis=-1) - marginals / 2
        distances = (midranks[..., :, None] - midranks[..., None, :]) ** 2
    observed = (matrix * distances).sum(axis=(-2, -1))
    expected = (marginals[..., :, None] * marginals[..., None, :] * distances).sum(axis=(-2, -1))
    # Of n values, `observed` sums over n weighted pairs, and `expected` over n (n - 1) pairs.
    num_values = marginals.sum(axis=-1)
    alpha: FloatArray = 1.0 - (num_values - 1) * observed / expected
    return alpha


def icc_terms(measurements: Sequence[ArrayLike]) -> FloatArray:
    """Return each case's terms of the intraclass correlation.

    Args:
        measurements: The readers' values for each case; nan is missing.

    Returns:
        (cases, 6). For a case's n values: 1, n, n², n * mean, n * mean², and the sum of squared
        deviations from the mean. All are 0 for fewer than two values, which say nothing about
        agreement.
    """
    arrays = [np.asarray(values, float) for values in measurements]
    terms = np.zeros((len(arrays), _NUM_ICC_TERMS))
    known = [values[np.isfinite(values)] for values in arrays]
    counts = np.array([len(values) for values in known])
    for count in np.unique(counts[counts >= 2]):
        rows = np.flatnonzero(counts == count)
        table = np.array([known[row] for row in rows])
        means = table.mean(axis=1)
        squares_within = ((table - means[:, None]) ** 2).sum(axis=1)
        terms[rows, :3] = (1, count, count**2)
        terms[rows, 3:] = np.column_stack([count * means, count * means**2, squares_within])
    return terms


@np.errstate(invalid="ignore", divide="ignore")
def intraclass_correlation(sums: FloatArray) -> FloatArray:
    """Return ICC(1,1) of summed `icc_terms`, (..., 6); nan for fewer than two cases.

    The model is one-way random, because the readers differ from scan to scan. Unequal numbers of
    readers get the usual average k0, which is Shrout and Fleiss's k if all are equal.
    """
    terms = np.moveaxis(sums, -1, 0)
    num_cases, num_values, squared_counts, total, squared_means, squares_within = terms
    # The sum over cases of n * (the case's mean - the mean of all values)², multiplied out.
    squares_between = squared_means - total**2 / num_values
    # The mean squares: each sum of squares, divided by its degrees of freedom.
    between = squares_between / (num_cases - 1)
    within = squares_within / (num_values - num_cases)
    k0 = (num_values - squared_counts / num_values) / (num_cases - 1)
    icc: FloatArray = (between - within) / (between + (k0 - 1) * within)
    return icc


def two_way_icc_terms(values: FloatArray) -> FloatArray:
    """Return each case's terms of `two_way_icc`, from values (cases, readers) without gaps.

    They are 1, the sum of squares, the square of the sum, and then each reader's value.
    """
    ones = np.ones(len(values))
    return np.column_stack([ones, (values**2).sum(axis=1), values.sum(axis=1) ** 2, values])


@np.errstate(invalid="ignore", divide="ignore")
def two_way_icc(sums: FloatArray, readers_factor: FloatArray | float = 1.0) -> FloatArray:
    """Return ICC(2,1) of summed `two_way_icc_terms`: absolute agreement of the same readers.

    The readers' mean square is multiplied by `readers_factor`.
    """
    num_cases, squares, squared_case_sums = np.moveaxis(sums[..., :3], -1, 0)
    reader_sums = sums[..., 3:]
    num_readers = reader_sums.shape[-1]
    correction = reader_sums.sum(axis=-1) ** 2 / (num_cases * num_readers)
    squares_of_cases = squared_case_sums / num_readers - correction
    squares_of_readers = (reader_sums**2).sum(axis=-1) / num_cases - correction
    squares_left = squares - correction - squares_of_cases - squares_of_readers
    # The mean squares.
    cases = squares_of_cases / (num_cases - 1)
    readers = readers_factor * squares_of_readers / (num_readers - 1)
    error = squares_left / ((num_cases - 1) * (num_readers - 1))
    bias = num_readers * (readers - error) / num_cases
    icc: FloatArray = (cases - error) / (cases + (num_readers - 1) * error + bias)
    return icc


def two_way_icc_of_any_readers(sums: FloatArray) -> FloatArray:
    """Return `two_way_icc` for resamples of patients (resamples, terms), with readers varying too.

    ICC(2,1) speaks of all readers like these, of whose biases a few readers tell little. So their
    mean square gets the chi-squared pivot of a generalised confidence interval (Tian and Cappelleri
    2004, doi 10.1002/sim.1782).
    """
    degrees_of_freedom = sums[0, 3:].size - 1
    # Resamples come in random order, so the quantiles needn't.
    chi_squared = _chi_squared_quantiles(degrees_of_freedom, len(sums))
    return two_way_icc(sums, degrees_of_freedom / chi_squared)


# Cached, because all structures and ratings of the same readers need the same ones.
@functools.lru_cache(maxsize=8)
def _chi_squared_quantiles(degrees_of_freedom: int, num_values: int) -> FloatArray:
    """Return descending quantiles, at evenly spaced probabilities."""
    from scipy.special import chdtri

    quantiles: FloatArray = chdtri(degrees_of_freedom, (np.arange(num_values) + 0.5) / num_values)
    quantiles.setflags(write=False)
    return quantiles


def interval_alpha_terms(values: FloatArray) -> FloatArray:
    """Return each case's terms of `interval_alpha`, from values (cases, readers); nan is missing.

    For a case's n values, at least two, they are n, the sum, the sum of squares, and n variances.
    """
    counts = np.isfinite(values).sum(axis=1)
    variances = np.nanvar(values, axis=1, ddof=1)
    squares = np.nansum(values**2, axis=1)
    return np.column_stack([counts, np.nansum(values, axis=1), squares, counts * variances])


@np.errstate(invalid="ignore", divide="ignore")
def interval_alpha(sums: FloatArray) -> FloatArray:
    """Return Krippendorff's alpha on an interval scale, of summed `interval_alpha_terms`."""
    num_values, total, squares, variances = np.moveaxis(sums, -1, 0)
    observed = variances / num_values
    expected = (squares - total**2 / num_values) / (num_values - 1)
    alpha: FloatArray = 1 - observed / expected
    return alpha


@np.errstate(invalid="ignore", divide="ignore")
def observed_agreement(matrix: FloatArray) -> FloatArray:
    """Return the share on the diagonal of a table of paired ratings, (..., scale, scale)."""
    share: FloatArray = np.trace(matrix, axis1=-2, axis2=-1) / matrix.sum(axis=(-2, -1))
    return share


@np.errstate(invalid="ignore", divide="ignore")
def kappa(matrix: FloatArray, distances: FloatArray | None = None) -> FloatArray:
    """Return kappa of a table of paired ratings, (..., scale, scale).

    For two readers' confusion matrix it is Cohen's, and for summed `coincidences` it is Fleiss'.
    It is weighted if `distances` (scale, scale) say how much each disagreement counts.
    """
    if distances is None:
        distances = 1 - np.eye(matrix.shape[-1])
    shares = matrix / matrix.sum(axis=(-2, -1), keepdims=True)
    by_chance = shares.sum(axis=-1)[..., :, None] * shares.sum(axis=-2)[..., None, :]
    observed = (shares * distances).sum(axis=(-2, -1))
    value: FloatArray = 1 - observed / (by_chance * distances).sum(axis=(-2, -1))
    return value


@np.errstate(invalid="ignore", divide="ignore")
def gwet_ac1(matrix: FloatArray) -> FloatArray:
    """Return Gwet's AC1 of summed `coincidences`. Unlike kappa, it stays high for a rare class."""
    shares = matrix.sum(axis=-1) / matrix.sum(axis=(-2, -1))[..., None]
    chance = (shares * (1 - shares)).sum(axis=-1) / (matrix.shape[-1] - 1)
    value: FloatArray = (observed_agreement(matrix) - chance) / (1 - chance)
    return value


def marking_pairs(num_marking: ArrayLike, num_readers: ArrayLike) -> FloatArray:
    """Count the pairs of readers who both marked a lesion, and those of whom at least one did.

    Args:
        num_marking: How many readers marked each lesion.
        num_readers: How many read its series.

    Returns:
        (cases, 2).
    """
    marking = np.asarray(num_marking, float)
    not_marking = np.asarray(num_readers, float) - marking
    both = marking * (marking - 1) / 2
    return np.column_stack([both, both + marking * not_marking])


@np.errstate(invalid="ignore", divide="ignore")
def share_both_marked(sums: FloatArray) -> FloatArray:
    """Return in what share of summed `marking_pairs`, (..., 2), both readers marked the lesion.

    The number of true negatives is unknown, so kappa and alpha can't be computed.
    """
    share: FloatArray = sums[..., 0] / sums[..., 1]
    return share
