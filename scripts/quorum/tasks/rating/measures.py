"""Accuracy of predicted ratings, compared with the nodule's size and with each radiologist.

Suspicion is the readers' median, and nodules at 3 are left out, as in the literature. Size alone
predicts it so well that an AUROC says little; pairs of similar volume are more informative.
"""

import functools

import numpy as np
import pandas as pd

from quorum.core.bootstrap import each_once, ends_of, pairs_won, weights_of
from quorum.core.errors import InputError
from quorum.datasets.lidc.ratings import MIDDLE
from quorum.tasks.classification.measures import NUM_BINS, bins_of

# ASSUME: volumes are similar if the larger one is at most a quarter larger (choice).
LIKE_VOLUME = 1.25
DIAGNOSIS_RESAMPLES = 2000
SUSPICION = "malignancy"
# What each reader said and drew, by the column that lists it.
READERS_OWN = {
    "reader": "reader_values",
    "diameter": "reader_diameters_mm",
    "volume": "reader_volumes_mm3",
}


def summarize(scores: pd.DataFrame, *, min_readers: int, resamples: int, seed: int) -> dict:
    """Return the tables rating_summary and rating_calibration, for nodules of enough readers."""
    shared = scores[["experiment", "data_kind"]].iloc[0]
    scores = scores[scores["num_readers"] >= min_readers]
    if scores.empty:
        raise InputError(f"no nodule was outlined by {min_readers} readers",
                         "nodules of at least task.min_readers readers",
                         "lower task.min_readers, or select other nodules")  # fmt: skip
    draw = functools.partial(weights_of, resamples=resamples, seed=seed)
    rows = []
    for (outline, rating), part in scores.groupby(["outline", "rating"], sort=False):
        measure = measure_suspicion if rating == SUSPICION else measure_rating
        runs = [measure(one, draw) for one in each_once(part)]
        for key, (_, chosen) in runs[0].items():
            # Runs are averaged, not combined into an ensemble.
            values = np.mean([found[key][0] for found in runs], axis=0)
            counts = {"num_nodules": len(chosen), "num_patients": chosen["patient_id"].nunique()}
            names = {"outline": outline, "rating": rating, "measure": key[0], "subject": key[1]}
            rows.append({**names, **ends_of(values), **counts})
    return {
        "rating_summary": pd.DataFrame(rows).assign(**shared),
        "rating_calibration": calibrate(scores).assign(**shared),
    }


def measure_rating(part: pd.DataFrame, draw) -> dict:
    """Return correlations of predicted ratings and spreads: key to values and rows."""
    weights = draw(part["patient_id"])
    readers = [np.array(values, float) for values in part["reader_values"]]
    mean, spread = (np.array([of(one) for one in readers]) for of in (np.mean, np.std))
    found = {
        "correlation": correlation(part["found"], mean, weights),
        "spread_correlation": correlation(part["spread"], spread, weights),
        "absolute_error": weights @ np.abs(part["found"] - mean) / weights.sum(1),
    }
    return {(name, "model"): (values, part) for name, values in found.items()}


def correlation(first, second, weights) -> np.ndarray:
    """Return Pearson's correlation for each row of weights; nan if one side is constant."""
    pair = np.stack([first, second]).astype(float)
    total = weights.sum(1)
    means = (pair @ weights.T) / total
    products = (pair[[0, 0, 1]] * pair[[0, 1, 1]]) @ weights.T / total
    variance, covariance, other = products - means[[0, 0, 1]] * means[[0, 1, 1]]
    with np.errstate(invalid="ignore", divide="ignore"):
        return covariance / np.sqrt(variance * other)


def measure_suspicion(part: pd.DataFrame, draw) -> dict:
    """Return the same for suspicion, and its AUROC compared with size and readers."""
    median = part["reader_values"].map(np.median)
    clear, label = part[median != MIDDLE], (median[median != MIDDLE] > MIDDLE).to_numpy()
    weights, size = draw(clear["patient_id"]), clear["volume_mm3"].to_numpy()
    subjects = {
        "model": "found", "characteristics": "from_characteristics",
        "diameter": "diameter_mm", "volume": "volume_mm3",
    }  # fmt: skip
    found, alike = measure_rating(part, draw), are_alike(size, label)
    for measure, is_pair in (("auroc_like_volume", alike), ("auroc", 1.0)):
        areas = {
            subject: pairs_won(clear[column], label, weights, is_pair)
            for subject, column in subjects.items()
        }
        found |= {(measure, name): (one, clear) for name, one in with_gains(areas).items()}
    return found | beside_readers(part, draw)


def with_gains(areas: dict) -> dict:
    """Return areas by subject, the model first, with its gain over each of the others."""
    gains = {f"model - {name}": areas["model"] - areas[name] for name in list(areas)[1:]}
    return areas | gains


def are_alike(size, label) -> np.ndarray:
    """Return which pairs of a suspicious and an unsuspicious nodule have similar volumes."""
    ratio = size[label][:, None] / size[~label]
    return (ratio <= LIKE_VOLUME) & (ratio >= 1 / LIKE_VOLUME)


def like_volume(part: pd.DataFrame, weights) -> np.ndarray:
    """Return the share of pairs of similar volume in the readers' order, per row of weights."""
    is_clear = (part["median"] != MIDDLE).to_numpy()
    part, weights = part[is_clear], weights[:, is_clear]
    label = (part["median"] > MIDDLE).to_numpy()
    alike = are_alike(part["volume_mm3"].to_numpy(), label)
    return pairs_won(part["found"], label, weights, alike)


def beside_readers(part: pd.DataFrame, draw) -> dict:
    """Return how well a reader, the size that reader drew, and the network predict the others."""
    num_readers = part["reader_values"].map(len).min()
    if num_readers < 2:
        return {}
    own = {
        subject: np.array([one[:num_readers] for one in part[column]], float)
        for subject, column in READERS_OWN.items()
    }
    # All readers left out share one draw of patients. If each had its own, their chance errors
    # would cancel out in the mean, and the intervals would be too narrow.
    weights, areas = draw(part["patient_id"]), []
    for k in range(num_readers):
        others = np.median(np.delete(own["reader"], k, axis=1), axis=1)
        clear = others != MIDDLE
        scores = [part.loc[clear, "found"], *(values[clear, k] for values in own.values())]
        label = others[clear] > MIDDLE
        areas.append([pairs_won(one, label, weights[:, clear]) for one in scores])
    found = dict(zip(("model", *own), np.mean(areas, axis=0), strict=True))
    return {("auroc_others", name): (one, part) for name, one in with_gains(found).items()}


def calibrate(scores: pd.DataFrame) -> pd.DataFrame:
    """Return one row per outline and bin: expected and observed fraction of suspecting readers."""
    scores = scores[scores["rating"] == SUSPICION]
    real = scores["reader_values"].map(lambda values: np.mean(np.array(values) > MIDDLE))
    part = scores[["outline", "share_suspecting"]].assign(share_readers=real)
    groups = part.assign(bin=bins_of(part["share_suspecting"])).groupby(["outline", "bin"])
    found = groups.mean().assign(num_scores=groups.size()).reset_index()
    return found.assign(bin_low=found["bin"] / NUM_BINS, bin_high=(found["bin"] + 1) / NUM_BINS)


def by_diagnosis(scores: pd.DataFrame, diagnoses: pd.DataFrame) -> list:
    """Return how well a patient's most suspicious or largest nodule predicts a known diagnosis."""
    known = diagnoses[diagnoses["diagnosis"] != "unknown"].set_index("patient_id")["diagnosis"]
    scores = scores[(scores["rating"] == SUSPICION) & scores["patient_id"].isin(known.index)]
    scores = scores.assign(readers=scores["reader_values"].map(np.mean))
    subjects = {"model": "found", "readers": "readers", "diameter": "diameter_mm"}
    rows = []
    for (experiment, outline), part in scores.groupby(["experiment", "outline"], sort=False):
        highest = part.groupby(["patient_id", "sample_id"])[list(subjects.values())].mean()
        highest = highest.groupby("patient_id").max()
        is_malignant = known[highest.index].str.startswith("malignant").to_numpy(bool)
        weights = weights_of(highest.index, resamples=DIAGNOSIS_RESAMPLES, seed=0)
        counts = {"num_patients": len(highest), "num_malignant": int(is_malignant.sum())}
        for subject, column in subjects.items():
            area = ends_of(pairs_won(highest[column], is_malignant, weights))
            names = {"experiment": experiment, "outline": outline, "subject": subject}
            rows.append({**names, **area, **counts})
    return rows
