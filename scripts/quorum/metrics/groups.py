"""Differences between groups of patients, who may be too few to resample.

Each group is a series with one value per patient, and the patients as its index.
tests/bench/bench_measurements.py measures the coverage.
"""

import math
from collections.abc import Sequence

import pandas as pd
import scipy  # loads its parts on first use

from quorum.metrics.bootstrap import INTERVAL, Difference

# ASSUME: two patients say too little about a group's spread (choice).
MIN_GROUP_PATIENTS = 3
_ROUNDING = 1e-9


def difference_of_means(group: pd.Series, control: pd.Series) -> Difference:
    """Return a group's mean minus the control's, with its 95 % interval and p value.

    This is Welch's t test if the groups have different patients, and a cautious paired t test if
    they have the same. There is no interval for a small group, or if no value varies.

    Source: for partly overlapping groups, Derrick 2017, doi 10.22237/jmasm/1493597280.
    """
    value = float(group.mean() - control.mean())
    if min(len(group), len(control)) < MIN_GROUP_PATIENTS:
        return Difference(value, math.nan, math.nan, math.nan)
    first, second = group.var() / len(group), control.var() / len(control)
    num_paired = len(group.index.intersection(control.index))
    covariance = _correlation(group, control) * group.std() * control.std()
    variance = first + second - 2 * covariance * num_paired / (len(group) * len(control))
    # Equal paired differences have no variance, but for rounding errors.
    if variance <= _ROUNDING * (first + second):
        return Difference(value, math.nan, math.nan, math.nan)

    welch = (first + second) ** 2 / (first**2 / (len(group) - 1) + second**2 / (len(control) - 1))
    unpaired_share = 1 - 2 * num_paired / (len(group) + len(control))
    # Paired differences of counts are skewed, so they get half of their degrees of freedom.
    freedom = unpaired_share * welch + (1 - unpaired_share) * (num_paired - 1) / 2
    standard_error = math.sqrt(variance)
    reach = standard_error * float(scipy.special.stdtrit(freedom, INTERVAL[1] / 100))
    p_value = 2 * float(scipy.special.stdtr(freedom, -abs(value) / standard_error))
    return Difference(value, value - reach, value + reach, p_value)


def p_of_any_difference(groups: Sequence[pd.Series], differences: Sequence[Difference]) -> float:
    """Return the p value for whether any of some groups differ; nan if none can be tested.

    For three or more groups of different patients, it is that of the Kruskal-Wallis test.
    Otherwise, it is the lowest of the `differences` from the control, by Bonferroni's correction.
    """
    p_values = [each.p_value for each in differences if math.isfinite(each.p_value)]
    if not p_values:
        return math.nan
    tested = [group for group in groups if len(group) >= MIN_GROUP_PATIENTS]
    if len(tested) > 2 and pd.concat(tested).index.is_unique:
        return float(scipy.stats.kruskal(*tested).pvalue)
    return min(1.0, min(p_values) * len(p_values))


def _correlation(group: pd.Series, control: pd.Series) -> float:
    """Return that of the patients in both groups; 0 if they are too few, or don't vary."""
    first, second = group.align(control, join="inner")
    if len(first) < MIN_GROUP_PATIENTS or min(first.nunique(), second.nunique()) < 2:
        return 0.0
    return float(first.corr(second))
