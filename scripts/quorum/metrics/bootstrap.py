"""Confidence intervals and p values by the bootstrap (Efron and Tibshirani 1993).

Whole patients are resampled, because the samples of one patient are not independent. Intervals are
percentile intervals; those of means are studentised. For proportions and AUROCs, use
`quorum.metrics.intervals`. No resample can show a failure that the sample lacks, so
`quorum.metrics.failures` bounds their rate separately.

A resample is a row of weights: how often each sample counts. So any statistic that can be weighted
gets an interval in two steps:

    means = Bootstrap().resample(lambda weights: weights @ values / weights.sum(1), patients)
    estimate = Estimate.from_resamples(means)
"""

import dataclasses
import functools
import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike

from quorum.core.arrays import Array, FloatArray, IntArray
from quorum.core.pseudonyms import key_id
from quorum.core.tables import Row

INTERVAL = (2.5, 97.5)
"""The percentiles at the ends of a 95 % confidence interval."""

SIGNIFICANCE_LEVEL = 0.05
SMALLEST_P = 1e-12
"""No test is accurate below this."""

# ASSUME: below 10 patients there is no interval, because the bootstrap would understate the spread
# (Davison and Hinkley 1997, section 2.5: a bootstrap only knows the values it was given).
MIN_PATIENTS = 10

# Keeps a resample of equal values from dividing by 0.
_MIN_VARIANCE = 1e-24
# Likewise for patients without values, such as those without lesions.
_MIN_COUNT = 1e-9

# ASSUME: a studentised 95 % interval ends within the percentile interval that has tails this many
# times rarer, that of 99 % (choice; tests/bench/bench_fifth_reader.py measures the coverage).
_RARER_TAILS = 5

# ASSUME: above 20,000 samples, a weighted statistic gets at most 200 resamples. These are
# enough for a variance (Efron and Tibshirani 1993, section 6.4).
_MANY_SAMPLES = 20_000
_FEW_RESAMPLES = 200

# A block of resamples takes 32 MB.
_WEIGHTS_PER_BLOCK = 4_000_000


@dataclass(frozen=True)
class Estimate:
    """A statistic with its 95 % confidence interval. The ends are nan if it has none."""

    value: float
    low: float
    high: float

    @staticmethod
    def from_resamples(values: FloatArray) -> Estimate:
        """Return the estimate from a statistic's value for each row of `Bootstrap.weights`.

        Args:
            values: (1 + resamples,): the value for the data as they are, then for each resample.
        """
        observed = float(values[0])
        resampled = values[1:]
        if not np.isfinite(resampled).any():
            return Estimate(observed, np.nan, np.nan)
        low, high = np.nanpercentile(resampled, INTERVAL)
        return Estimate(observed, float(low), float(high))

    def scaled(self, factor: float) -> Estimate:
        """Return the value and its interval times a positive factor, such as 100 for percent."""
        return Estimate(factor * self.value, factor * self.low, factor * self.high)

    def as_row(self) -> Row:
        """Return the fields as columns of a table."""
        return dataclasses.asdict(self)


@dataclass(frozen=True)
class CohortEstimate(Estimate):
    """An estimate with the numbers of samples and patients behind it."""

    num_samples: int
    num_patients: int


@dataclass(frozen=True)
class Difference(Estimate):
    """An estimated difference with its two-sided p value, which is nan without an interval."""

    p_value: float

    @staticmethod
    def from_resamples(values: FloatArray) -> Difference:
        """Return the difference from its value for each row of `Bootstrap.weights`."""
        estimate = Estimate.from_resamples(values)
        return Difference(estimate.value, estimate.low, estimate.high, two_sided_p(values))


@dataclass(frozen=True)
class Bootstrap:
    """A way to resample patients. The same patients always get the same resamples.

    For that, pseudonyms must also come in the same order; see `number_patients`.

    Attributes:
        resamples: How many there are.
        seed: The seed of the resampling.
        is_studentised: Whether means get the bootstrap-t interval (Efron and Tibshirani 1993,
            chapter 12), but no narrower than Student's. With few patients or skewed values, the
            plain percentile interval is too narrow.
        freedom_share: The share of the patients' degrees of freedom that Student's interval gets.
    """

    resamples: int = 2000
    seed: int = 0
    is_studentised: bool = True
    freedom_share: float = 1

    def resample(
        self,
        statistic: Callable[[IntArray], FloatArray],
        patients: ArrayLike,
        cohort: ArrayLike | None = None,
    ) -> FloatArray:
        """Return a statistic for each row of `weights`, computed in blocks to bound the memory.

        Args:
            statistic: Turns weights (rows, samples) into values (rows, ...).
            patients: Each sample's patient.
            cohort: The same for a larger set of samples, whose subsets must share their resamples.

        Returns:
            (1 + resamples, ...); below `MIN_PATIENTS`, only the first row. A cohort of more than
            20,000 samples gets at most 200 resamples.
        """
        values = [statistic(np.ones((1, np.size(patients)), np.int64))]
        if not self.resamples:
            return values[0]
        cohort = np.asarray(patients if cohort is None else cohort, str)
        names, _ = number_patients(cohort)
        if len(names) < MIN_PATIENTS:
            return values[0]
        numbers = pd.Index(names).get_indexer(pd.Index(np.asarray(patients, str)))
        limit = _FEW_RESAMPLES if len(cohort) > _MANY_SAMPLES else self.resamples
        draws = _resample_patients(len(names), min(self.resamples, limit), self.seed)
        for block in _blocks(draws, len(numbers)):
            values.append(statistic(block.take(numbers, axis=1).astype(np.int64)))
        return np.concatenate(values)

    def sums(self, terms: FloatArray) -> FloatArray:
        """Sum the patients' terms, (patients, ...), in each resample: (resamples, ...)."""
        draws = _resample_patients(len(terms), self.resamples, self.seed)
        blocks = _blocks(draws, len(terms))
        return np.concatenate([np.tensordot(block.astype(float), terms, 1) for block in blocks])

    def weights(self, patients: ArrayLike) -> IntArray:
        """Return how often each sample counts in each resample of the patients.

        Row 0 isn't a resample: it is all ones, and gives the statistic of the data as they are.
        With many thousands of samples, use `resample`, which never holds all rows.

        Args:
            patients: Each sample's patient.

        Returns:
            (1 + resamples, samples); below `MIN_PATIENTS`, only the first row.
        """
        names, patient_numbers = number_patients(np.asarray(patients, str))
        rows = np.ones((1, len(names)), np.int64)
        if len(names) >= MIN_PATIENTS:
            draws = _resample_patients(len(names), self.resamples, self.seed)
            rows = np.concatenate([rows, draws])
        return rows[:, patient_numbers]

    def interval(
        self,
        terms: Array,
        patients: ArrayLike,
        statistic: Callable[[FloatArray], FloatArray],
        *,
        is_expanded: bool = False,
    ) -> tuple[float, float]:
        """Return the 95 % interval of a statistic that is a function of sums over samples.

        Args:
            terms: What each sample adds to the sums: (samples, ...).
            patients: Each sample's patient.
            statistic: Turns the sums of all resamples, (resamples, ...), into one value each.
            is_expanded: Whether to take wider percentiles, which make up for the too narrow
                resamples of few patients (Hesterberg 2015, doi 10.1080/00031305.2015.1089789).

        Returns:
            The lower and upper end; nan below `MIN_PATIENTS`, or if most resamples have no value.
        """
        patient_sums = sum_by_patient(terms, patients)
        if len(patient_sums) < MIN_PATIENTS:
            return np.nan, np.nan
        values = statistic(self.sums(patient_sums))
        values = values[np.isfinite(values)]
        if 2 * len(values) < self.resamples:
            return np.nan, np.nan
        ends = _expanded_interval(len(patient_sums)) if is_expanded else INTERVAL
        low, high = np.percentile(values, ends)
        return float(low), float(high)

    def mean(self, values: ArrayLike, patients: ArrayLike) -> CohortEstimate:
        """Return the mean over samples, with its interval. It leaves out nan and infinity."""
        is_known = np.isfinite(np.asarray(values, float))
        known_values = np.asarray(values, float)[is_known]
        known_patients = np.asarray(patients)[is_known]
        terms = np.stack([known_values, np.ones_like(known_values)], axis=1)
        sums, counts = sum_by_patient(terms, known_patients).T
        low = high = np.nan
        if len(sums) >= MIN_PATIENTS:
            low, high = np.percentile(self.plausible_means(sums, counts), INTERVAL)
        return CohortEstimate(
            value=float(known_values.mean()) if len(known_values) else np.nan,
            low=float(low),
            high=float(high),
            num_samples=len(known_values),
            num_patients=len(sums),
        )

    def plausible_means(self, sums: FloatArray, counts: FloatArray) -> FloatArray:
        """Return a value of the true mean per resample. Their percentiles are its interval.

        Args:
            sums: Each patient's sum of values, (patients,); or (patients, means) for many at once.
            counts: How many values each sum has; of the same shape.

        Returns:
            (resamples,) or (resamples, means).
        """
        total = np.maximum(counts.sum(axis=0), _MIN_COUNT)
        mean = sums.sum(axis=0) / total
        residuals = sums - mean * counts
        resampled_counts = np.maximum(self.sums(counts), _MIN_COUNT)
        shifts: FloatArray = self.sums(residuals) / resampled_counts
        if not self.is_studentised:
            means: FloatArray = mean + shifts
            return means

        # The patients' squared residuals around each resample's own mean, multiplied out.
        squared_residuals = residuals**2
        squares = self.sums(squared_residuals)
        squares -= 2 * shifts * self.sums(residuals * counts)
        squares += shifts**2 * self.sums(counts**2)
        spreads = np.sqrt(np.maximum(squares, _MIN_VARIANCE))
        t_values: FloatArray = shifts * resampled_counts / spreads
        freedom = self.freedom_share * (len(sums) - 1)
        # These t values divide by a variance without Bessel's correction.
        student = _bessel(len(sums)) * student_quantiles(freedom, self.resamples)
        t_values = at_least_as_wide(t_values, student)
        standard_error = np.sqrt(squared_residuals.sum(axis=0)) / total
        deviations = np.clip(-t_values * standard_error, *_reach(shifts, len(sums), freedom))
        # This keeps the interval of a bounded score, such as the Dice, within its bounds.
        patient_means = sums / np.maximum(counts, _MIN_COUNT)
        lowest, highest = patient_means.min(axis=0), patient_means.max(axis=0)
        studentised: FloatArray = np.clip(mean + deviations, lowest, highest)
        return studentised

    def resample_mean(self, values: ArrayLike, patients: ArrayLike) -> FloatArray:
        """Return the mean of (samples,) for each row of `weights`; see `resample`."""
        numbers = np.asarray(values, float)
        return self.resample(lambda weights: weights @ numbers / weights.sum(1), patients)

    def mean_difference(self, differences: ArrayLike, patients: ArrayLike) -> Difference:
        """Return the mean paired difference, with its interval and p value.

        There is one difference per sample.
        """
        values = np.asarray(differences, float)
        sums, counts = sum_by_patient(np.stack([values, np.ones_like(values)], 1), patients).T
        plausible: FloatArray = np.empty(0)
        if len(sums) >= MIN_PATIENTS:
            plausible = self.plausible_means(sums, counts)
        return Difference.from_resamples(np.append(values.mean(), plausible))


def number_patients(patients: ArrayLike) -> tuple[Array, IntArray]:
    """Return the distinct patients in the order for random draws, and each sample's index in them.

    IDs are sorted. Pseudonyms would sort by their random key, so they keep their samples' order.
    """
    ids = np.asarray(patients)
    names, numbers = np.unique(ids, return_inverse=True)
    if any(key_id(str(name)) for name in names):
        numbers, names = pd.factorize(ids)
    return names, numbers


def sum_by_patient(terms: Array, patients: ArrayLike) -> FloatArray:
    """Sum (samples, ...) to (patients, ...), in the order of `number_patients`."""
    names, numbers = number_patients(np.asarray(patients, str))
    sums: FloatArray = np.zeros((len(names), *terms.shape[1:]))
    np.add.at(sums, numbers, terms)
    return sums


@functools.lru_cache(maxsize=64)
def student_quantiles(degrees_of_freedom: float, num_values: int) -> FloatArray:
    """Return ascending quantiles of Student's t distribution, at evenly spaced probabilities."""
    from scipy.special import stdtrit

    quantiles: FloatArray = stdtrit(degrees_of_freedom, (np.arange(num_values) + 0.5) / num_values)
    quantiles.setflags(write=False)
    return quantiles


def at_least_as_wide(values: FloatArray, ascending: FloatArray) -> FloatArray:
    """Return values (resamples, ...) in order, with tails no shorter than those of `ascending`.

    That has the same shape, or is (resamples,) for all columns.
    """
    ordered = np.sort(values.T)
    is_lower_half = np.arange(len(values)) < len(values) / 2
    lower, upper = np.minimum(ordered, ascending.T), np.maximum(ordered, ascending.T)
    return np.where(is_lower_half, lower, upper).T


def two_sided_p(differences: FloatArray) -> float:
    """Return the two-sided p value for a true difference of 0; nan without resamples.

    It is about twice the share of resamples on the rarer side of 0. If all are on one side,
    counting can't give less than 2 / (resamples + 1). A correction for many comparisons needs
    smaller values, so the p value then comes from a normal distribution fitted to the resamples.

    Args:
        differences: (1 + resamples,): the observed difference, then that of each resample.
    """
    resampled = differences[1:][np.isfinite(differences[1:])]
    if not len(resampled):
        return np.nan
    smallest_p = 2 / (len(resampled) + 1)
    num_on_rarer_side = min((resampled <= 0).sum(), (resampled >= 0).sum())
    if num_on_rarer_side:
        # Twice the share, with 1 added to both counts so that it is never 0.
        return float(min(1, (1 + num_on_rarer_side) * smallest_p))
    # Equal differences have no spread to fit, but for rounding errors.
    if np.allclose(resampled, resampled[0], atol=0):
        return smallest_p
    z_score = abs(resampled.mean()) / resampled.std()
    normal_p = math.erfc(z_score / math.sqrt(2))
    return float(np.clip(normal_p, SMALLEST_P, smallest_p))


def significant_signs(differences: Sequence[Difference]) -> list[int | None]:
    """Return which differences are significantly above 0 (1), below (-1) or neither (0).

    With many comparisons, some intervals exclude 0 by chance alone, so all of them are corrected
    together (Holm 1979). A difference without a p value, for want of patients, gets None.
    """
    p_values = np.array([difference.p_value for difference in differences], float)
    tested = np.flatnonzero(np.isfinite(p_values)).tolist()
    signs: list[int | None] = [None] * len(differences)
    if tested:
        from statsmodels.stats.multitest import multipletests

        rejections = multipletests(p_values[tested], SIGNIFICANCE_LEVEL, method="holm")[0]
        for index, is_significant in zip(tested, rejections, strict=True):
            signs[index] = int(np.sign(differences[index].value)) if is_significant else 0
    return signs


def split_repeats(scores: pd.DataFrame) -> list[pd.DataFrame]:
    """Split the scores of several runs into parts that contain each sample once.

    In cross-validation, a part is a seed with all its folds. On the test set, every fold's model
    predicts all samples, so each run is a part.

    Args:
        scores: Any table with the columns `sample_id`, `fold` and `seed`.
    """
    is_repeated = scores.groupby("sample_id")["fold"].nunique().gt(1).any()
    keys = ["seed", "fold"] if is_repeated else ["seed"]
    return [part for _, part in scores.groupby(keys)]


def _expanded_interval(num_patients: int) -> tuple[float, float]:
    """Return the percentiles at which normal resamples are as wide as a cautious t interval."""
    from scipy.special import ndtr, stdtrit

    # ASSUME: half the degrees of freedom is what a variance has at an excess kurtosis of 2 (choice;
    # tests/bench/bench_measurements.py).
    reach = stdtrit((num_patients - 1) / 2, INTERVAL[1] / 100)
    tail = 100 * float(ndtr(-reach * _bessel(num_patients)))
    return tail, 100 - tail


def _bessel(num_patients: int) -> float:
    """Return the factor by which Bessel's correction raises a standard deviation."""
    return math.sqrt(num_patients / (num_patients - 1))


def _reach(shifts: FloatArray, num_patients: int, freedom: float) -> tuple[FloatArray, FloatArray]:
    """Return how far below and above the mean each of the ordered plausible means may be.

    A resample that lacks a sample's few outliers has hardly any spread, so its t is huge, and says
    nothing about the mean. `shifts` are the resampled means minus the observed: (resamples, ...).
    """
    from scipy.special import ndtri, stdtrit

    # With few patients, resampled means scatter too little, as the normal does beside Student's t.
    upper = INTERVAL[1] / 100
    widening = stdtrit(freedom, upper) / ndtri(upper)
    ordered = np.sort(shifts.T).T * widening * _bessel(num_patients)
    ranks = np.arange(len(shifts))
    from_end = np.minimum(ranks, ranks[::-1]) // _RARER_TAILS
    return ordered[from_end], ordered[-1 - from_end]


def _blocks(draws: Array, num_columns: int) -> Iterator[Array]:
    """Yield views of a few rows at a time, each of which will become `num_columns` weights."""
    num_rows = max(_WEIGHTS_PER_BLOCK // max(num_columns, 1), 1)
    for first in range(0, max(len(draws), 1), num_rows):
        yield draws[first : first + num_rows]


# Cached, because all rows of a table use the same draw.
@functools.lru_cache(maxsize=8)
def _resample_patients(num_patients: int, resamples: int, seed: int) -> Array:
    """Return how often each patient is sampled with replacement: uint8 (resamples, patients)."""
    generator = np.random.default_rng(seed)
    probabilities = np.full(num_patients, 1 / num_patients)
    draws = np.empty((resamples, num_patients), np.uint8)
    for block in _blocks(draws, num_patients):
        block[:] = generator.multinomial(num_patients, probabilities, len(block))
    draws.setflags(write=False)
    return draws
