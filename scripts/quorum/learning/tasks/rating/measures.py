"""Accuracy of predicted ratings, compared with the nodule's size and with each radiologist.

Suspicion is the readers' median rating of malignancy, and nodules at 3 are left out, as in the
literature. Size alone predicts it so well that an AUROC says little; pairs of similar volume are
more informative.

*Scores* are rows of the table `rating_scores`. *Weights* are from `Bootstrap.weights`: each row
says how often each nodule counts, in the data and then in each resample.
"""

from typing import NamedTuple

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike

from quorum.chest.rating_scales import MIDDLE
from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray
from quorum.core.errors import InputError
from quorum.core.tables import Row
from quorum.metrics.bootstrap import Bootstrap, Estimate, split_repeats
from quorum.metrics.classification import BINS, weighted_auc
from quorum.metrics.intervals import bounded_estimate, patients_by_class

SUSPICION = "malignancy"
"""The rating that stands for suspicion."""

# ASSUME: volumes are similar if the larger one is at most a quarter larger (choice).
_MAX_VOLUME_RATIO = 1.25
# What predicts the readers' suspicion, each with its column. The model comes first.
_PREDICTORS = {
    "model": "predicted",
    "characteristics": "from_characteristics",
    "diameter": "diameter_mm",
    "volume": "volume_mm3",
}
# Each reader's own rating and measurements, with their columns.
_READER_PREDICTORS = {
    "reader": "reader_values",
    "diameter": "reader_diameters_mm",
    "volume": "reader_volumes_mm3",
}


class _Measure(NamedTuple):
    """One measure of one run."""

    measure: str
    subject: str
    values: FloatArray
    """One for each row of the weights."""
    scores: pd.DataFrame
    """The nodules that it rests on."""


def summarize(
    scores: pd.DataFrame, *, min_readers: int, resamples: int, seed: int
) -> dict[str, pd.DataFrame]:
    """Measure how well the ratings were predicted: `rating_summary` and `rating_calibration`.

    Raises:
        InputError: If no nodule has `min_readers` readers.
    """
    run_columns = scores[["experiment", "data_kind"]].iloc[0].to_dict()
    scores = scores[scores["num_readers"] >= min_readers]
    if scores.empty:
        raise InputError(
            "the predicted ratings of nodules can't be scored, because no nodule was segmented "
            f"by {min_readers} readers",
            "some nodules with at least as many readers as the setting task.min_readers requires",
            "lower task.min_readers in your training settings, or select nodules with more "
            "readers under select_nodules",
        )
    bootstrap = Bootstrap(resamples, seed)
    rows = []
    for (mask_source, rating), group in scores.groupby(["mask_source", "rating"], sort=False):
        runs = [_measure_run(run, rating == SUSPICION, bootstrap) for run in split_repeats(group)]
        # Every run lists the same measures in the same order, so this is one measure of all runs.
        for results in zip(*runs, strict=True):
            rows.append({"mask_source": mask_source, "rating": rating, **_average_runs(results)})
    return {
        "rating_summary": pd.DataFrame(rows).assign(**run_columns),
        "rating_calibration": calibration_bins(scores).assign(**run_columns),
    }


def calibration_bins(scores: pd.DataFrame) -> pd.DataFrame:
    """Return the predicted and the observed share of suspecting readers, by mask and bin."""
    scores = scores[scores["rating"] == SUSPICION]
    shares = scores[["mask_source", "share_suspecting"]].assign(
        share_readers=scores["reader_values"].map(_share_over_middle),
        bin=BINS.index_of(scores["share_suspecting"]),
    )
    groups = shares.groupby(["mask_source", "bin"])
    bins = groups.mean().assign(num_scores=groups.size()).reset_index()
    return bins.assign(**BINS.limits(bins["bin"]))


def by_diagnosis(scores: pd.DataFrame, diagnoses: pd.DataFrame) -> list[Row]:
    """Return how well a patient's most suspicious, or largest, nodule predicts the diagnosis.

    Args:
        scores: Of one or several experiments.
        diagnoses: The table `diagnoses`. Unknown ones are left out.

    Returns:
        The AUROC with its interval for each experiment, mask and subject.
    """
    known = diagnoses[diagnoses["diagnosis"] != "unknown"].set_index("patient_id")["diagnosis"]
    scores = scores[(scores["rating"] == SUSPICION) & scores["patient_id"].isin(known.index)]
    scores = scores.assign(readers=scores["reader_values"].map(np.mean))
    columns = {"model": "predicted", "readers": "readers", "diameter": "diameter_mm"}
    rows: list[Row] = []
    for (experiment, mask_source), group in scores.groupby(
        ["experiment", "mask_source"], sort=False
    ):
        by_nodule = group.groupby(["patient_id", "sample_id"])[list(columns.values())].mean()
        by_patient = by_nodule.groupby("patient_id").max()
        is_malignant = known[by_patient.index].str.startswith("malignant").to_numpy(bool)
        weights = Bootstrap().weights(by_patient.index)
        groups = patients_by_class(by_patient.index, is_malignant)
        # On the test set, every fold predicts every patient, so all of them can be paired.
        folds = group.groupby("patient_id")["fold"].min()
        for subject, column in columns.items():
            areas = weighted_auc(by_patient[column], is_malignant, weights, folds=folds)
            row: Row = {
                "experiment": experiment,
                "mask_source": mask_source,
                "subject": subject,
                **bounded_estimate(areas, groups).as_row(),
                "num_patients": len(by_patient),
                "num_malignant": int(is_malignant.sum()),
            }
            rows.append(row)
    return rows


def correlation(first: ArrayLike, second: ArrayLike, weights: IntArray) -> FloatArray:
    """Return Pearson's correlation for each row of the weights; nan if one side is constant.

    Both sides are (nodules,); `weights` is (1 + resamples, nodules), from `Bootstrap.weights`.
    """
    x = np.asarray(first, float)
    y = np.asarray(second, float)
    total = weights.sum(1)
    mean_x, mean_y = np.stack([x, y]) @ weights.T / total
    mean_xx, mean_xy, mean_yy = np.stack([x * x, x * y, y * y]) @ weights.T / total
    covariance = mean_xy - mean_x * mean_y
    variance_x = mean_xx - mean_x * mean_x
    variance_y = mean_yy - mean_y * mean_y
    variance_product = variance_x * variance_y
    with np.errstate(invalid="ignore", divide="ignore"):
        correlations: FloatArray = covariance / np.sqrt(variance_product)
    return correlations


def auroc_like_volume(nodules: pd.DataFrame, weights: IntArray) -> FloatArray:
    """Return the AUROC of the predicted suspicion, among pairs of nodules of similar volume.

    A pair has a suspicious nodule (the readers' median is above 3) and an unsuspicious one (below
    3). The AUROC is the share of the pairs in which the suspicious one has the higher prediction.

    Args:
        nodules: Their `predicted` suspicion, the readers' `median`, `volume_mm3`, and any `fold`.
        weights: How often each nodule counts: (resamples, nodules). The result is (resamples,).
    """
    is_decided = (nodules["median"] != MIDDLE).to_numpy()
    decided = nodules[is_decided]
    is_suspicious = (decided["median"] > MIDDLE).to_numpy()
    is_pair = similar_volume_pairs(decided["volume_mm3"].to_numpy(), is_suspicious)
    return weighted_auc(
        decided["predicted"],
        is_suspicious,
        weights[:, is_decided],
        is_pair,
        folds=decided.get("fold"),
    )


def suspicion_groups(scores: pd.DataFrame, *, is_like_volume: bool = True) -> list[Array]:
    """Return the patients of the suspicious and of the unsuspicious nodules that are in a pair."""
    nodules = scores.drop_duplicates("sample_id")
    median = nodules["reader_values"].map(np.median).to_numpy(float)
    decided = nodules[median != MIDDLE]
    is_suspicious = median[median != MIDDLE] > MIDDLE
    folds = decided["fold"].to_numpy()
    is_pair = folds[is_suspicious, None] == folds[~is_suspicious]
    if is_like_volume:
        is_pair &= similar_volume_pairs(decided["volume_mm3"].to_numpy(), is_suspicious)
    suspicious, unsuspicious = patients_by_class(decided["patient_id"], is_suspicious)
    return [suspicious[is_pair.any(1)], unsuspicious[is_pair.any(0)]]


def similar_volume_pairs(volume_mm3: FloatArray, is_suspicious: BoolArray) -> BoolArray:
    """Return which pairs have similar volumes: (suspicious nodules, unsuspicious nodules).

    Both arguments are (nodules,).
    """
    ratios = volume_mm3[is_suspicious][:, None] / volume_mm3[~is_suspicious]
    return (ratios <= _MAX_VOLUME_RATIO) & (ratios >= 1 / _MAX_VOLUME_RATIO)


def _measure_run(scores: pd.DataFrame, is_suspicion: bool, bootstrap: Bootstrap) -> list[_Measure]:
    """Return all measures of one run's scores of one rating; suspicion also gets AUROCs."""
    weights = bootstrap.weights(scores["patient_id"])
    results = _agreement_with_readers(scores, weights)
    if is_suspicion:
        results += _aurocs_for_median(scores, bootstrap)
        results += _aurocs_for_other_readers(scores, weights)
    return results


def _average_runs(results: tuple[_Measure, ...]) -> Row:
    """Return the row of one measure. Runs are averaged, not combined into an ensemble."""
    first = results[0]
    values = np.mean([result.values for result in results], axis=0)
    if first.measure.startswith("auroc"):
        is_gain = first.subject.startswith("model - ")
        groups = suspicion_groups(first.scores, is_like_volume=first.measure == "auroc_like_volume")
        estimate = bounded_estimate(values, groups, is_signed=is_gain)
    else:
        estimate = Estimate.from_resamples(values)
    return {
        "measure": first.measure,
        "subject": first.subject,
        **estimate.as_row(),
        "num_samples": len(first.scores),
        "num_patients": first.scores["patient_id"].nunique(),
    }


def _agreement_with_readers(scores: pd.DataFrame, weights: IntArray) -> list[_Measure]:
    """Compare the predicted rating with the readers' mean, and the predicted spread with theirs.

    `weights` is (1 + resamples, rows of `scores`), from `Bootstrap.weights`.
    """
    reader_values = [np.array(values, float) for values in scores["reader_values"]]
    means = np.array([values.mean() for values in reader_values])
    spreads = np.array([values.std() for values in reader_values])
    errors = np.abs(scores["predicted"] - means)
    measures = {
        "correlation": correlation(scores["predicted"], means, weights),
        "spread_correlation": correlation(scores["spread"], spreads, weights),
        "absolute_error": weights @ errors / weights.sum(1),
    }
    return [_Measure(name, "model", values, scores) for name, values in measures.items()]


def _aurocs_for_median(scores: pd.DataFrame, bootstrap: Bootstrap) -> list[_Measure]:
    """Return the AUROC of each of `_PREDICTORS` for a median rating of malignancy above 3.

    It is measured among pairs of similar volume, and among all pairs. Nodules whose median is
    exactly 3 are left out.
    """
    median = scores["reader_values"].map(np.median)
    decided = scores[median != MIDDLE]
    is_suspicious = (median[median != MIDDLE] > MIDDLE).to_numpy()
    weights = bootstrap.weights(decided["patient_id"])
    similar_pairs = similar_volume_pairs(decided["volume_mm3"].to_numpy(), is_suspicious)

    results = []
    for measure, is_pair in (("auroc_like_volume", similar_pairs), ("auroc", None)):
        areas = {
            subject: weighted_auc(
                decided[column], is_suspicious, weights, is_pair, folds=decided["fold"]
            )
            for subject, column in _PREDICTORS.items()
        }
        results += _with_differences(measure, areas, decided)
    return results


def _aurocs_for_other_readers(scores: pd.DataFrame, weights: IntArray) -> list[_Measure]:
    """Return the AUROCs for predicting the other readers' median suspicion, leaving one out.

    The predictors are the model, the left-out reader's own rating, and the diameter and volume
    that this reader drew.

    `weights` is (1 + resamples, rows of `scores`), from `Bootstrap.weights`.

    Each reader is left out in turn, and all of them share the same resamples. If each had its
    own, their chance errors would cancel out in the mean, and the intervals would be too narrow.
    """
    num_readers = scores["reader_values"].map(len).min()
    if num_readers < 2:
        return []
    # Each prediction is (nodules, readers); a nodule with more readers keeps only its first ones.
    # The model's is the same for every reader, and `predictions["reader"]` holds their ratings.
    predictions = {"model": np.column_stack([scores["predicted"]] * num_readers)}
    for subject, column in _READER_PREDICTORS.items():
        predictions[subject] = np.array([values[:num_readers] for values in scores[column]], float)

    areas: dict[str, list[FloatArray]] = {subject: [] for subject in predictions}
    for reader in range(num_readers):
        others_median = np.median(np.delete(predictions["reader"], reader, axis=1), axis=1)
        is_decided = others_median != MIDDLE
        is_suspicious = others_median[is_decided] > MIDDLE
        folds = scores["fold"][is_decided]
        for subject, values in predictions.items():
            area = weighted_auc(
                values[is_decided, reader], is_suspicious, weights[:, is_decided], folds=folds
            )
            areas[subject].append(area)
    mean_areas = {subject: np.mean(by_reader, axis=0) for subject, by_reader in areas.items()}
    return _with_differences("auroc_others", mean_areas, scores)


def _with_differences(
    measure: str, areas: dict[str, FloatArray], scores: pd.DataFrame
) -> list[_Measure]:
    """Return each predictor's measure, and then the model's gain over each of the others.

    `areas` has each predictor's AUROC in the data and in each resample: (1 + resamples,).
    """
    differences = {
        f"model - {subject}": areas["model"] - values
        for subject, values in areas.items()
        if subject != "model"
    }
    subjects = areas | differences
    return [_Measure(measure, subject, values, scores) for subject, values in subjects.items()]


def _share_over_middle(ratings: list[int]) -> float:
    """Return the share of the readers' ratings that are above 3, and so suspect malignancy."""
    return float(np.mean(np.array(ratings) > MIDDLE))
