"""Means over nodules with bootstrap confidence intervals over patients."""

import functools

import numpy as np
import pandas as pd

INTERVAL = (2.5, 97.5)  # percentiles: 95 %
COVERAGE = 0.95
# ASSUME: below 10 patients there is no interval, because the bootstrap would understate the spread
# (Davison and Hinkley 1997, section 2.5: a bootstrap only knows the values it was given).
MIN_PATIENTS = 10


@functools.lru_cache(maxsize=8)
def patient_weights(num_patients: int, *, resamples: int, seed: int) -> np.ndarray:
    """Return how often each patient is drawn in each resample: int64 (resamples, patients)."""
    # Cached, so that all rows of a table use the same draw.
    generator = np.random.default_rng(seed)
    shares = np.full(num_patients, 1 / num_patients)
    weights = generator.multinomial(num_patients, shares, resamples)
    weights.setflags(write=False)
    return weights


def bootstrap_mean(values, patients, **chance) -> dict:
    """Return value, low and high of the mean over nodules, num_nodules and num_patients.

    Values that are nan are left out. Source: Efron and Tibshirani 1993, percentile interval;
    resampling patients, because nodules of the same patient are not independent.
    """
    values, patients = np.asarray(values, float), np.asarray(patients)
    kept = np.isfinite(values)
    values, patients = values[kept], patients[kept]
    counts = {"num_nodules": len(values), "num_patients": len(np.unique(patients))}
    terms = np.stack([values, np.ones_like(values)], axis=1)
    low, high = interval(terms, patients, lambda sums: sums[:, 0] / sums[:, 1], **chance)
    value = float(values.mean()) if len(values) else np.nan
    return {"value": value, "low": low, "high": high, **counts}


def interval(terms: np.ndarray, patients, statistic, *, resamples: int, seed: int) -> tuple:
    """Return the ends of the 95 % bootstrap interval over patients for a statistic of summed terms.

    `terms` are (nodules, ...), and `statistic` gets their sums, (resamples, ...). Both ends are nan
    below MIN_PATIENTS, or if most resamples have no value.
    """
    names, owner = np.unique(np.asarray(patients, str), return_inverse=True)
    if len(names) < MIN_PATIENTS:
        return np.nan, np.nan
    flat = terms.reshape(len(terms), -1)
    by_patient = np.zeros((len(names), flat.shape[1]))
    np.add.at(by_patient, owner, flat)
    weights = patient_weights(len(names), resamples=resamples, seed=seed)
    summed = (weights @ by_patient).reshape(resamples, *terms.shape[1:])
    found = statistic(summed)
    found = found[np.isfinite(found)]
    if 2 * len(found) < resamples:
        return np.nan, np.nan
    low, high = np.percentile(found, INTERVAL)
    return float(low), float(high)


def each_once(scores: pd.DataFrame) -> list:
    """Return the scores of several runs in parts that contain each sample once.

    In cross-validation, a part is a seed with all its folds. On the test set, every fold's model
    predicts all samples, so each run is a part.
    """
    is_repeated = scores.groupby("sample_id")["fold"].nunique().gt(1).any()
    keys = ["seed", "fold"] if is_repeated else ["seed"]
    return [part for _, part in scores.groupby(keys)]


def weights_of(patients, *, resamples: int, seed: int) -> np.ndarray:
    """Return how often each nodule counts: as it is in the first row, then in each resample.

    Without resamples below MIN_PATIENTS: int64 (1 or 1 + resamples, nodules).
    """
    names, owner = np.unique(np.asarray(patients, str), return_inverse=True)
    rows = np.ones((1, len(names)), np.int64)
    if len(names) >= MIN_PATIENTS:
        drawn = patient_weights(len(names), resamples=resamples, seed=seed)
        rows = np.concatenate([rows, drawn])
    return rows[:, owner]


def pairs_won(score, is_positive, weights, is_pair=1.0) -> np.ndarray:
    """Return the share of pairs in which the positive one has the higher score; a tie is half.

    Over all pairs that is the area under the ROC curve. There is one share per draw of the weights,
    (draws, n), or nan if it has no pair. `is_pair`, (positives, negatives): which pairs count.
    """
    score, high, low = np.asarray(score), np.flatnonzero(is_positive), np.flatnonzero(~is_positive)
    gap = np.sign(score[high][:, None] - score[low])
    counts = np.broadcast_to(np.asarray(is_pair, float), gap.shape)
    won, all_pairs = (
        ((weights[:, high] @ pairs) * weights[:, low]).sum(1)
        for pairs in (counts * (gap + 1) / 2, counts)
    )
    return np.divide(won, all_pairs, out=np.full(len(weights), np.nan), where=all_pairs > 0)


def ends_of(values) -> dict:
    """Return a statistic and its interval from its value in each row of `weights_of`."""
    ends = (np.nan, np.nan)
    if np.isfinite(values[1:]).any():
        ends = np.nanpercentile(values[1:], INTERVAL)
    return {"value": float(values[0]), "low": float(ends[0]), "high": float(ends[1])}


def chance_of(values) -> float:
    """Return the two-sided p value for a difference of 0, given its value in each row of weights.

    That is twice the share of resamples on the other side of 0. If there is none, the normal
    distribution says how far away it is, because many comparisons need small p values. nan without
    resamples.
    """
    from scipy.stats import norm

    drawn = values[1:][np.isfinite(values[1:])]
    if not len(drawn):
        return np.nan
    beyond, least = min((drawn <= 0).sum(), (drawn >= 0).sum()), 2 / (len(drawn) + 1)
    if beyond:
        return float(min(1, (1 + beyond) * least))
    spread = drawn.std()
    return float(min(least, 2 * norm.sf(abs(drawn.mean()) / spread))) if spread else 0.0


def mean_gain(differences, patients) -> dict:
    """Return the mean of paired differences with its interval and p value, for `clear_signs`."""
    weights = weights_of(patients, resamples=2000, seed=0)
    means = weights @ differences / weights.sum(1)
    return ends_of(means) | {"p_value": chance_of(means)}


def clear_signs(rows: list) -> list:
    """Return which differences are clearly above 0 (1), below (-1) or neither (0).

    None if there are too few patients. The rows have `value` and `p_value`. With many comparisons,
    some intervals exclude 0 by chance alone, so all of them are corrected together (Holm 1979).
    """
    from statsmodels.stats.multitest import multipletests

    p_values = np.array([np.nan if row["p_value"] is None else row["p_value"] for row in rows])
    is_tested, is_clear = np.isfinite(p_values), np.zeros(len(rows), bool)
    if is_tested.any():
        is_clear[is_tested] = multipletests(p_values[is_tested], 1 - COVERAGE, method="holm")[0]
    signs = [int(np.sign(row["value"])) * bool(c) for row, c in zip(rows, is_clear, strict=True)]
    return [sign if tested else None for sign, tested in zip(signs, is_tested, strict=True)]
