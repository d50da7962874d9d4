"""Comparison of experiments: paired tests, spread, ranks, volumes, always resampled by patient."""

import itertools

import numpy as np
import pandas as pd
from scipy.stats import rankdata

from quorum.core.bootstrap import INTERVAL, MIN_PATIENTS, bootstrap_mean, patient_weights
from quorum.core.table_schemas import column_names
from quorum.evaluation.comparison import (
    NO_CLAIM,
    average_seeds,
    central,
    mean_of,
    whole,
    with_consensus,
    with_others,
)
from quorum.evaluation.measures import MEASURES

# Measures for comparing experiments, with their references.
COMPARED = (
    ("dice", "others"),
    ("dice", "consensus"),
    ("hd95_mm", "consensus"),
    ("brier_band", "readers"),
    ("ged_squared", "readers"),
)
# With this many flips, the smallest p is 0.01 after correcting for all tests in the table.
FLIPS_PER_TEST = 100
CHUNK = 10_000  # flips at a time: 20 MB for 500 patients
TEST = "patient_sign_flip"
LIMIT = 1.96  # standard normal: 95 % of differences
# ASSUME: a slope needs at least three volumes (choice).
MIN_POINTS = 3


def sign_flips(num_patients: int, *, resamples: int, seed: int):
    """Yield signs float32 (flips, patients); all possible ones if there are few enough."""
    if num_patients < 31 and 2**num_patients <= resamples:
        every = np.array(list(itertools.product((1, -1), repeat=num_patients)), np.float32)
        yield every.reshape(-1, num_patients)
        return
    generator = np.random.default_rng(seed)
    for first in range(0, resamples, CHUNK):
        shape = (min(CHUNK, resamples - first), num_patients)
        yield generator.integers(0, 2, shape, dtype=np.int8).astype(np.float32) * 2 - 1


def flip_test(differences, patients, *, resamples: int, seed: int) -> tuple:
    """Return the two-sided p for each column's mean being 0, and the number of flips.

    Under the null hypothesis, a patient's differences are as likely as their negatives; all nodules
    of a patient change sign together. `differences` is float (nodules, columns); nan is missing.

    Source: Good 2005, Permutation, Parametric and Bootstrap Tests; as scipy.stats.permutation_test
    with permutation_type `samples` on patients' sums.
    """
    _, owner = np.unique(np.asarray(patients), return_inverse=True)
    values = np.nan_to_num(np.asarray(differences, float))
    sums = np.zeros((owner.max() + 1, values.shape[1]))
    np.add.at(sums, owner, values)
    observed, as_large, flips = np.abs(sums.sum(0)), 0, 0
    for signs in sign_flips(len(sums), resamples=resamples, seed=seed):
        as_large += (np.abs(signs @ sums) >= observed - 1e-6 * np.maximum(1, observed)).sum(0)
        flips += len(signs)
    is_exact = flips == 2 ** min(len(sums), 62)
    return as_large / flips if is_exact else (as_large + 1) / (flips + 1), flips


def values_side_by_side(values: dict, key) -> tuple:
    """Return the values of untruncated nodules, one column per experiment, and their patients.

    `values` has the `nodule_values` of each experiment; the key is a measure and a reference.
    """
    nodules = {name: whole(average_seeds(own[key])) for name, own in values.items() if key in own}
    frame = pd.DataFrame({name: own["value"] for name, own in nodules.items()}).sort_index()
    owners = dict(pair for own in nodules.values() for pair in own["patient_id"].items())
    return frame, pd.Series(owners, frame.index, dtype=object)


def compare_pairs(values: dict, *, data_kind: str, plan: dict, resamples: int, seed: int):
    """Return the table `pairs`: every pair of experiments, for every measure in COMPARED.

    # ASSUME: all these tests are corrected together, because readers of the table look for
    # differences in any pair and measure (choice; Holm 1979 needs no independence).
    """
    from statsmodels.stats.multitest import multipletests

    rows, chance = [], {"resamples": resamples, "seed": seed}
    for measure, reference in COMPARED:
        frame, patients = values_side_by_side(values, (measure, reference))
        pairs = list(itertools.combinations(frame.columns, 2))
        if not pairs or frame.empty:
            continue
        apart = np.stack([(frame[a] - frame[b]).to_numpy(float) for a, b in pairs], axis=1)
        flips = max(plan["resamples"], FLIPS_PER_TEST * len(pairs) * len(COMPARED))
        p_values, flips = flip_test(apart, patients, resamples=flips, seed=seed)
        for (a, b), difference, p in zip(pairs, apart.T, p_values, strict=True):
            both = np.isfinite(difference)
            interval = bootstrap_mean(difference, patients, **chance)
            rows.append({
                "experiment_a": a, "experiment_b": b, "measure": measure, "reference": reference,
                **interval, "difference": interval["value"], "num_resamples": flips,
                "mean_a": frame[a][both].mean(), "mean_b": frame[b][both].mean(),
                "p_value": p if interval["num_patients"] >= MIN_PATIENTS else np.nan,
            })  # fmt: skip
    table = pd.DataFrame(rows, columns=column_names("pairs"))
    method, tested = plan["experiments_correction"], table["p_value"].notna()
    table["p_adjusted"] = np.nan
    if tested.any():
        adjusted = multipletests(table.loc[tested, "p_value"], method=method)[1]
        table.loc[tested, "p_adjusted"] = adjusted
    table["num_tests"] = int(tested.sum())
    reason = NO_CLAIM.get(data_kind)
    few = np.where(tested, None, f"fewer than {MIN_PATIENTS} patients")
    table["no_claim_reason"] = reason if reason else few
    is_different = (table["p_adjusted"] < plan["experiments_alpha"]).astype("boolean")
    table["is_different"] = is_different.mask(table["no_claim_reason"].notna())
    return table.assign(test=TEST, correction=method, data_kind=data_kind)


def spread_rows(experiment: str, found: dict) -> list:
    """Return the rows of the table `spread` for one experiment, without data_kind."""
    rows = []
    for measure, reference in COMPARED:
        if (measure, reference) not in found:
            continue
        frame = whole(found[measure, reference])
        of_fold = frame.groupby(["fold", "sample_id"], as_index=False)["value"].mean()
        means = {
            "folds": of_fold.groupby("fold")["value"].mean(),
            "seeds": frame.groupby("seed")["value"].mean(),
            "runs": frame.groupby(["fold", "seed"])["value"].mean(),
        }
        for over, values in means.items():
            rows.append({
                "experiment": experiment, "measure": measure, "reference": reference,
                "over": over, "num_values": len(values), "mean": values.mean(),
                "standard_deviation": values.std(), "smallest": values.min(),
                "largest": values.max(),
            })  # fmt: skip
    return rows


def rank_rows(values: dict, key, *, resamples: int, seed: int) -> list:
    """Return the rows of the table `ranks` for one measure, best first, without data_kind."""
    frame, patients = values_side_by_side(values, key)
    frame = frame.dropna()
    patients = patients[frame.index]
    if frame.empty:
        return []
    names, owner = np.unique(patients.to_numpy(str), return_inverse=True)
    sums = np.stack([np.bincount(owner, frame[e], len(names)) for e in frame], axis=1)
    weights = patient_weights(len(names), resamples=resamples, seed=seed)
    means = (weights @ sums) / (weights @ np.bincount(owner))[:, None]
    # Of those that don't compare two masks, the lowest is best.
    sign = -1.0 if key[0] in MEASURES and MEASURES[key[0]].larger_is_better else 1.0
    drawn = rankdata(sign * np.round(means, 12), axis=1)
    own = rankdata(sign * np.round(frame.mean().to_numpy(), 12))
    firsts = drawn == drawn.min(axis=1, keepdims=True)
    low, high = np.where(len(names) >= MIN_PATIENTS, np.percentile(drawn, INTERVAL, axis=0), np.nan)
    shared = {
        "measure": key[0], "reference": key[1], "num_experiments": len(frame.columns),
        "num_nodules": len(frame), "num_patients": len(names), "kendall_tau": mean_tau(own, drawn),
    }  # fmt: skip
    columns = {
        "experiment": list(frame.columns), "value": frame.mean().to_numpy(), "rank": own,
        "mean_rank": drawn.mean(0), "rank_low": low, "rank_high": high,
        "share_first": (firsts / firsts.sum(axis=1, keepdims=True)).mean(0),
    }  # fmt: skip
    return pd.DataFrame(columns).assign(**shared).sort_values("rank").to_dict("records")


def mean_tau(own, drawn) -> float:
    """Return the mean Kendall tau-b of ranks with those in each resample; nan for one experiment.

    `own` is float (experiments,), `drawn` float (resamples, experiments).
    """
    first, second = np.triu_indices(len(own), 1)
    ours, theirs = np.sign(own[first] - own[second]), np.sign(drawn[:, first] - drawn[:, second])
    scale = np.sqrt((ours**2).sum() * (theirs**2).sum(1))
    agree = theirs @ ours
    tau = np.divide(agree, scale, out=np.full(len(agree), np.nan), where=scale > 0)
    return float(np.nanmean(tau)) if np.isfinite(tau).any() else np.nan


def bland_altman_rows(experiment: str, scores: pd.DataFrame, **chance) -> list:
    """Return the rows of the table `bland_altman` for one experiment, without data_kind.

    `chance` are the options of `bootstrap_mean`.

    Source: Bland and Altman 1986, doi 10.1016/S0140-6736(86)90837-8.
    """
    rows, found = whole(central(scores)), []
    beside = with_others(rows)
    is_model = beside["subject"] == "model"
    for subject, reference, part in (
        ("model", "consensus", with_consensus(rows)),
        ("model", "others", beside[is_model]),
        ("reader", "others", beside[~is_model]),
    ):
        difference = part["volume_error_mm3"].astype(float)
        mean = part["volume_mm3"].astype(float) - difference / 2
        share = 100 * difference / mean.where(mean > 0)
        for scale, values in (("mm3", difference), ("percent", share)):
            if values.notna().any():
                shared = {"experiment": experiment, "subject": subject, "reference": reference}
                found.append({**shared, "scale": scale, **agree(part, values, mean, **chance)})
    return found


def agree(part: pd.DataFrame, differences, means, **chance) -> dict:
    """Return bias with its interval, limits of agreement and slope."""
    found = mean_of(part.assign(apart=differences), "apart", **chance)
    is_known, deviation = differences.notna(), differences.std()
    single, size = differences[is_known], means[is_known]
    has_slope = len(single) >= MIN_POINTS and np.ptp(size) > 0
    return {
        "num_nodules": found["num_nodules"], "num_patients": found["num_patients"],
        "bias": found["value"], "bias_low": found["low"], "bias_high": found["high"],
        "standard_deviation": deviation,
        "limit_low": found["value"] - LIMIT * deviation,
        "limit_high": found["value"] + LIMIT * deviation,
        "slope": np.polyfit(size, single, 1)[0] if has_slope else None,
    }  # fmt: skip
