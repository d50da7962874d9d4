"""Evidence for inverted scales of lobulation and spiculation in LIDC-IDRI's early cases.

Source: TCIA's LIDC-IDRI page, doi 10.7937/k9/tcia.2015.lo9ql9sx.
"""

from collections.abc import Iterable
from typing import NamedTuple

import numpy as np
import pandas as pd

from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.core.bootstrap import Bootstrap
from quorum.core.table_schemas import column_names

# ASSUME: TCIA's first 399 cases are the patients up to LIDC-IDRI-0399 (its page gives their number,
# not their names)
_NUM_EARLY = 399
# TCIA's page: approximately 100 of them.
_PRIOR = 100 / _NUM_EARLY
_AFFECTED_RATINGS = ("lobulation", "spiculation")
_NUM_LEVELS = 5
_MIN_SUSPECT_PROBABILITY = 0.95
# Added to each count, so that no combination of ratings is impossible.
_PSEUDO_COUNT = 0.5
_MIN_CORRELATED = 3


class _Statistic(NamedTuple):
    """A row of the table `inverted_summary`."""

    statistic: str
    rating: str | None
    value: float
    note: str
    low: float = np.nan
    high: float = np.nan


def inverted_cases(nodules: pd.DataFrame) -> pd.DataFrame:
    """Return the table `inverted_cases`: how likely each series with rated nodules is inverted.

    The readers of a nodule are not independent, so each row of the table `nodules` counts once,
    with its medians.
    """
    rated = nodules.dropna(subset=["lobulation_median", "spiculation_median", "malignancy_median"])
    lobulation = _level_indices(rated["lobulation_median"])
    spiculation = _level_indices(rated["spiculation_median"])
    malignancy = _level_indices(rated["malignancy_median"])
    early = is_early(rated["patient_id"])

    # Later cases show how ratings go together; reversing two axes gives that for inverted scales.
    upright = joint_frequencies(lobulation[~early], spiculation[~early], malignancy[~early])
    inverted = upright[:, ::-1, ::-1]
    observed = (malignancy, lobulation, spiculation)
    by_nodule = rated[["series_uid", "patient_id"]].assign(
        is_early=early,
        log_ratio=np.log(inverted[observed]) - np.log(upright[observed]),
        lobulation=lobulation + 1,
        spiculation=spiculation + 1,
    )
    cases = by_nodule.groupby(["patient_id", "series_uid"], as_index=False).agg(
        is_early=("is_early", "first"),
        num_nodules=("log_ratio", "size"),
        mean_lobulation=("lobulation", "mean"),
        mean_spiculation=("spiculation", "mean"),
        log_likelihood_ratio=("log_ratio", "sum"),
    )
    log_odds = cases["log_likelihood_ratio"] + np.log(_PRIOR / (1 - _PRIOR))
    cases["probability"] = 1 / (1 + np.exp(-log_odds.astype(float)))
    cases["is_suspect"] = cases["probability"] > _MIN_SUSPECT_PROBABILITY
    return cases[column_names("inverted_cases")].round(6)


def inverted_summary(
    annotations: pd.DataFrame, cases: pd.DataFrame, bootstrap: Bootstrap
) -> pd.DataFrame:
    """Return the table `inverted_summary`.

    Args:
        annotations: Table `annotations`.
        cases: The result of `inverted_cases`.
        bootstrap: For the interval of the share of inverted cases.
    """
    early = is_early(annotations["patient_id"])
    rows = []
    for rating in _AFFECTED_RATINGS:
        rows.append(_mixture_estimate(annotations, rating, bootstrap))
        rows.append(_correlation(annotations[early], rating, "early"))
        rows.append(_correlation(annotations[~early], rating, "later"))
    rows.append(_suspect_share(cases[cases["is_early"]], "early"))
    rows.append(_suspect_share(cases[~cases["is_early"]], "later"))
    return pd.DataFrame(rows)[column_names("inverted_summary")].round(6)


def is_early(patient_ids: Iterable[str]) -> BoolArray:
    """Return which patients are among the first 399. Ids of other collections never are."""
    numbers = pd.Series(list(patient_ids), dtype=str).str.extract(r"LIDC-IDRI-(\d{4})$")[0]
    return np.asarray(pd.to_numeric(numbers).fillna(np.inf) <= _NUM_EARLY, bool)


def joint_frequencies(
    lobulation: IntArray, spiculation: IntArray, malignancy: IntArray
) -> FloatArray:
    """Return P(lobulation, spiculation | malignancy), (5, 5, 5), with malignancy first.

    The arguments are levels counted from 0, (nodules,).
    """
    counts = np.full((_NUM_LEVELS, _NUM_LEVELS, _NUM_LEVELS), _PSEUDO_COUNT)
    np.add.at(counts, (malignancy, lobulation, spiculation), 1)
    frequencies: FloatArray = counts / counts.sum(axis=(1, 2), keepdims=True)
    return frequencies


def inverted_share(counts: FloatArray) -> FloatArray:
    """Estimate the share f of the early ratings that are on an inverted scale.

    An inverted scale turns ones into fives. So the share of fives among the early ratings is (1 -
    f) p5 + f p1, where p1 and p5 are the shares of ones and of fives among the later ratings. This
    is solved for f.

    Args:
        counts: Numbers of ratings, (..., 5): early, early fives, later, later ones, later fives.
    """
    num_early, early_fives, num_later, later_ones, later_fives = np.moveaxis(counts, -1, 0)
    with np.errstate(invalid="ignore", divide="ignore"):
        p1 = later_ones / num_later
        p5 = later_fives / num_later
        share: FloatArray = (early_fives / num_early - p5) / (p1 - p5)
    return share


def _level_indices(medians: pd.Series) -> IntArray:
    """Return median ratings, from 1 to 5, as the nearest level counted from 0."""
    levels: IntArray = np.clip(np.rint(medians.to_numpy(float)), 1, _NUM_LEVELS).astype(int)
    return levels - 1


def _mixture_estimate(annotations: pd.DataFrame, rating: str, bootstrap: Bootstrap) -> _Statistic:
    """Return the `inverted_share` of one rating, with its interval."""
    values = annotations[rating].to_numpy(dtype=float, na_value=np.nan)
    patient_ids = annotations["patient_id"]
    early = is_early(patient_ids)
    is_rated = np.isfinite(values)
    counts = np.column_stack(
        [
            early & is_rated,
            early & (values == 5),
            ~early & is_rated,
            ~early & (values == 1),
            ~early & (values == 5),
        ]
    ).astype(float)
    value = float(inverted_share(counts.sum(axis=0)))
    low, high = bootstrap.interval(counts, patient_ids, inverted_share)
    note = "fraction of early cases on an inverted scale; negative: fewer fives than later"
    return _Statistic("inverted_share_of_early", rating, value, note, low, high)


def _correlation(annotations: pd.DataFrame, rating: str, period: str) -> _Statistic:
    """Return the rank correlation of a rating with malignancy, in `early` or `later` cases."""
    value = np.nan
    if len(annotations) >= _MIN_CORRELATED:
        pairs = annotations[[rating, "malignancy"]].astype(float)
        value = float(pairs.corr(method="spearman").iloc[0, 1])
    note = "Spearman with malignancy; an inverted scale would change its sign"
    return _Statistic(f"correlation_{period}", rating, value, note)


def _suspect_share(cases: pd.DataFrame, period: str) -> _Statistic:
    """Return the share of some rows of `inverted_cases` that are probably inverted."""
    num_suspect = int(cases["is_suspect"].sum())
    value = num_suspect / len(cases) if len(cases) else np.nan
    note = (
        f"{num_suspect} of {len(cases)} series with a probability above {_MIN_SUSPECT_PROBABILITY}"
    )
    return _Statistic(f"suspect_share_{period}", None, value, note)
