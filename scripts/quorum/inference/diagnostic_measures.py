"""The measures of a diagnostic study, with intervals by bootstrap over patients.

*Scores* are rows of the table `classifier_scores`. *Weights* are from `Bootstrap.weights`: each
row says how often each sample counts, in the data and then in each resample.

Source: STARD (Bossuyt 2015, doi 10.1136/bmj.h5527); for calibration, Van Calster 2019 (doi
10.1186/s12916-019-1466-7).
"""

from collections.abc import Sequence
from typing import NamedTuple, TypeAlias

import numpy as np
import pandas as pd

from quorum.agreement.reliability import kappa
from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.core.bootstrap import (
    SIGNIFICANCE_LEVEL,
    Bootstrap,
    Estimate,
    split_repeats,
    weighted_auc,
)
from quorum.core.calibration_bins import CalibrationBins
from quorum.core.tables import Row
from quorum.folders.class_names import order_grades

BINS = CalibrationBins(5)
"""Bins of the probability, for calibration. A fold has only about a hundred nodules."""
MEASURES = (
    "auroc",
    "sensitivity",
    "specificity",
    "ppv",
    "npv",
    "balanced_accuracy",
    "accuracy",
    "average_precision",
    "brier",
    "calibration_in_the_large",
    "calibration_error",
)
"""Those of each class versus the rest."""
ALL_CLASSES = "all"
"""In the column `class`, for a measure over all classes."""

_Measures: TypeAlias = dict[str, FloatArray]
"""Each of `MEASURES`, with one value per row of the weights."""


class _Subject(NamedTuple):
    """Who predicts, and in which columns of the scores."""

    name: str
    probability: str
    is_predicted: str


_SUBJECTS = (
    _Subject("classifier", "probability", "is_called"),
    _Subject("diameter", "diameter_probability", "diameter_called"),
)
_SUMMARY_COLUMNS = (
    "class",
    "fold",
    "seed",
    "subject",
    "measure",
    "value",
    "low",
    "high",
    "num_samples",
    "num_true",
    "num_patients",
)


def score_table(
    sample_ids: Sequence[str],
    classes: Sequence[str],
    target: FloatArray,
    probabilities: FloatArray,
    is_predicted: BoolArray,
) -> pd.DataFrame:
    """Return the scores of one model: a row per class and sample, unless that label is unknown.

    The arrays are (samples, classes); a target is 0, 1, or nan if it is unknown. The table's index
    is the sample's number. `summarize` also needs the columns `patient_id`, `fold` and `seed`.
    """
    outputs, samples = np.nonzero(np.isfinite(target.T))
    columns = {
        "sample_id": np.array(sample_ids)[samples],
        "class": np.array(classes)[outputs],
        "probability": probabilities[samples, outputs],
        "is_true": target[samples, outputs] > 0,
        "is_called": is_predicted[samples, outputs],
    }
    return pd.DataFrame(columns, index=samples)


def summarize(
    scores: pd.DataFrame, *, resamples: int, seed: int, is_exclusive: bool = False
) -> pd.DataFrame:
    """Return the table `classifier_summary`: all runs with 95 % intervals, then each run.

    With several classes, the rows of `ALL_CLASSES` come first. They have the mean AUROC. If each
    sample has exactly one class (`is_exclusive`), they also have the accuracy, the balanced
    accuracy and, for ordered grades, Cohen's kappa with quadratic weights.
    """
    bootstrap = Bootstrap(resamples, seed)
    rows = []
    if scores["class"].nunique() > 1:
        rows += _overall_rows(scores, bootstrap, is_exclusive)
    for name, class_scores in scores.groupby("class", sort=False):
        for row in _class_rows(class_scores, bootstrap):
            rows.append({"class": name, **row})
        for (fold, run_seed), run_scores in class_scores.groupby(["fold", "seed"]):
            for row in _class_rows(run_scores, Bootstrap(resamples=0)):
                rows.append({"class": name, "fold": fold, "seed": run_seed, **row})
    return pd.DataFrame(rows, columns=_SUMMARY_COLUMNS)


def calibration_bins(scores: pd.DataFrame) -> pd.DataFrame:
    """Return the table `classifier_calibration`: one row per class, subject and bin."""
    parts = []
    for subject in _subjects_in(scores):
        probabilities = scores[subject.probability]
        binned = scores[["class"]].assign(
            mean_probability=probabilities,
            share_true=scores["is_true"],
            bin=BINS.index_of(probabilities),
        )
        groups = binned.groupby(["class", "bin"], sort=False)
        parts.append(groups.mean().assign(num_scores=groups.size(), subject=subject.name))
    bins = pd.concat(parts).reset_index()
    return bins.assign(**BINS.limits(bins["bin"]))


def confusion_matrix(scores: pd.DataFrame, is_exclusive: bool) -> pd.DataFrame:
    """Return the table `classifier_confusion`. Classes that aren't exclusive have a matrix each."""
    if is_exclusive:
        keys = ["sample_id", "fold", "seed"]
        true_classes = scores.loc[scores["is_true"], [*keys, "class"]]
        predicted_classes = scores.loc[scores["is_called"], [*keys, "class"]]
        pairs = true_classes.merge(predicted_classes, on=keys, suffixes=("_true", "_called"))
    else:
        negation = "not " + scores["class"]
        pairs = pd.DataFrame(
            {
                "class_true": scores["class"].where(scores["is_true"], negation),
                "class_called": scores["class"].where(scores["is_called"], negation),
            }
        )
    return pairs.groupby(["class_true", "class_called"]).size().rename("num_scores").reset_index()


@np.errstate(invalid="ignore")
def measure_class(
    is_true: BoolArray, probability: FloatArray, is_predicted: BoolArray, weights: IntArray
) -> _Measures:
    """Return `MEASURES` of one class for each row of the weights; nan where one is undefined.

    The first three arguments are (samples,); `weights` is (1 + resamples, samples), from
    `Bootstrap.weights`.
    """
    total = weights.sum(1)
    true_positives = weights @ (is_predicted & is_true)
    true_negatives = weights @ (~is_predicted & ~is_true)
    sensitivity = true_positives / (weights @ is_true)
    specificity = true_negatives / (weights @ ~is_true)
    return {
        "auroc": weighted_auc(probability, is_true, weights),
        "average_precision": average_precision(is_true, probability, weights),
        "sensitivity": sensitivity,
        "specificity": specificity,
        "ppv": true_positives / (weights @ is_predicted),
        "npv": true_negatives / (weights @ ~is_predicted),
        "balanced_accuracy": (sensitivity + specificity) / 2,
        "accuracy": (true_positives + true_negatives) / total,
        "calibration_in_the_large": weights @ (probability - is_true) / total,
        "brier": weights @ (probability - is_true) ** 2 / total,
        "calibration_error": calibration_error(is_true, probability, weights),
    }


@np.errstate(invalid="ignore")
def calibration_error(is_true: BoolArray, probability: FloatArray, weights: IntArray) -> FloatArray:
    """Return the root mean square gap between probability and observed share, over the bins.

    The arguments are as for `measure_class`. A row is nan if none of its bins has two samples.

    With few samples, chance alone makes larger gaps than miscalibration does. So a bin's squared
    gap is the mean product of the gaps of two different samples, which has no such bias. A sample
    that a resample repeats isn't paired with itself.

    Source: Kumar 2019, Verified uncertainty calibration (arXiv 1909.10155), section 4.
    """
    in_bin = np.eye(BINS.num_bins)[BINS.index_of(probability)]
    gaps = weights * (probability - is_true)
    # These are (1 + resamples, bins).
    sizes = weights @ in_bin
    num_pairs = sizes**2 - weights**2 @ in_bin
    squares = ((gaps @ in_bin) ** 2 - gaps**2 @ in_bin) / num_pairs.clip(min=1)
    sizes[num_pairs == 0] = 0
    mean_squares = (sizes * squares).sum(1) / sizes.sum(1)
    errors: FloatArray = np.sqrt(mean_squares.clip(min=0))
    return errors


def average_precision(is_true: BoolArray, probability: FloatArray, weights: IntArray) -> FloatArray:
    """Return the mean precision over the steps of recall, for each row of the weights.

    `is_true` and `probability` are (samples,); `weights` is (1 + resamples, samples), from
    `Bootstrap.weights`.

    It is nan for a row without a positive sample.
    """
    order = np.argsort(-probability, kind="stable")
    # Each distinct probability is a threshold. It accepts the samples in `order` up to the last
    # with that probability: the one before the next drop, or the very last.
    before_drops = np.flatnonzero(np.diff(probability[order]))
    last_of_ties = np.append(before_drops, len(order) - 1)
    # The counts are (1 + resamples, thresholds).
    num_predicted = weights[:, order].cumsum(1)[:, last_of_ties]
    num_hits = (weights * is_true)[:, order].cumsum(1)[:, last_of_ties]
    new_hits = np.diff(num_hits, axis=1, prepend=0)
    num_positives = num_hits[:, -1]
    with np.errstate(invalid="ignore"):
        precisions = np.nan_to_num(num_hits / num_predicted)
        averages: FloatArray = (new_hits * precisions).sum(1) / num_positives
    return averages


def _subjects_in(scores: pd.DataFrame) -> list[_Subject]:
    """Return the predictors that the scores have columns for: the classifier, maybe diameter."""
    return [subject for subject in _SUBJECTS if subject.probability in scores]


def _overall_rows(scores: pd.DataFrame, bootstrap: Bootstrap, is_exclusive: bool) -> list[Row]:
    """Return one row per measure over all classes, averaged over the runs."""
    runs = []
    for run in split_repeats(scores):
        measures = _measure_confusion(run, bootstrap) if is_exclusive else {}
        runs.append(measures | {"auroc": _mean_auroc(run, bootstrap)})
    shared_columns = {"class": ALL_CLASSES, "subject": "classifier", **_counts(scores)}
    rows: list[Row] = []
    for measure in runs[0]:
        estimate = Estimate.from_resamples(np.mean([run[measure] for run in runs], axis=0))
        rows.append({"measure": measure, **shared_columns, **estimate.as_row()})
    return rows


def _mean_auroc(scores: pd.DataFrame, bootstrap: Bootstrap) -> FloatArray:
    # Classes may have labels of different patients, but must share their resamples.
    patients = pd.Index(scores["patient_id"].unique())
    patient_weights = bootstrap.weights(patients)
    areas = []
    for _, rows in scores.groupby("class"):
        weights = patient_weights[:, patients.get_indexer(pd.Index(rows["patient_id"]))]
        areas.append(weighted_auc(rows["probability"], rows["is_true"].to_numpy(bool), weights))
    return _mean_over_classes(np.transpose(areas))


@np.errstate(invalid="ignore")
def _measure_confusion(scores: pd.DataFrame, bootstrap: Bootstrap) -> _Measures:
    """Return the measures of one run's confusion matrix of exclusive classes."""
    classes = scores["class"].unique().tolist()
    grades = order_grades(classes)
    numbered = scores.assign(number=scores["class"].map((grades or classes).index))
    true_rows = numbered[numbered["is_true"]].set_index("sample_id")
    predicted_rows = numbered[numbered["is_called"]].set_index("sample_id").loc[true_rows.index]
    weights = bootstrap.weights(true_rows["patient_id"])
    # (1 + resamples, true class, predicted class)
    matrices = np.zeros((len(weights), len(classes), len(classes)))
    for sample, (true, predicted) in enumerate(
        zip(true_rows["number"], predicted_rows["number"], strict=True)
    ):
        matrices[:, true, predicted] += weights[:, sample]

    num_correct = matrices.diagonal(axis1=1, axis2=2)
    measures = {
        "accuracy": num_correct.sum(1) / weights.sum(1),
        "balanced_accuracy": _mean_over_classes(num_correct / matrices.sum(2)),
    }
    if grades:
        ranks = np.arange(len(grades), dtype=float)
        measures["weighted_kappa"] = kappa(matrices, (ranks[:, None] - ranks) ** 2)
    return measures


def _mean_over_classes(values: FloatArray) -> FloatArray:
    """Return the means of (1 + resamples, classes), without the classes that a resample lacks."""
    return np.asarray(pd.DataFrame(values).mean(axis=1))


def _counts(scores: pd.DataFrame) -> Row:
    return {
        "num_samples": scores["sample_id"].nunique(),
        "num_true": scores.loc[scores["is_true"], "sample_id"].nunique(),
        "num_patients": scores["patient_id"].nunique(),
    }


def _class_rows(scores: pd.DataFrame, bootstrap: Bootstrap) -> list[Row]:
    """Return one row per predictor (`subject`) and measure of one class, averaged over its runs."""
    runs = [_measure_subjects(run, bootstrap) for run in split_repeats(scores)]
    counts = _counts(scores)
    rows: list[Row] = []
    for subject in runs[0]:
        for measure in MEASURES:
            values = np.mean([run[subject][measure] for run in runs], axis=0)
            estimate = Estimate.from_resamples(values)
            if subject == "classifier" and estimate.low == estimate.high:
                estimate = _with_exact_interval(estimate, measure, scores)
            rows.append({"subject": subject, "measure": measure, **counts, **estimate.as_row()})
    return rows


def _with_exact_interval(estimate: Estimate, measure: str, scores: pd.DataFrame) -> Estimate:
    """Give a proportion of 0 or 1, which no resample changes, its Clopper-Pearson interval."""
    denominators = {
        "sensitivity": scores["is_true"],
        "specificity": ~scores["is_true"],
        "ppv": scores["is_called"],
        "npv": ~scores["is_called"],
    }
    if measure not in denominators or estimate.value not in (0, 1):
        return estimate
    num_patients = scores.loc[denominators[measure], "patient_id"].nunique()
    limit = (SIGNIFICANCE_LEVEL / 2) ** (1 / num_patients)
    return Estimate(1.0, limit, 1.0) if estimate.value else Estimate(0.0, 0.0, 1 - limit)


def _measure_subjects(scores: pd.DataFrame, bootstrap: Bootstrap) -> dict[str, _Measures]:
    """Return the classifier's measures and, with a diameter, the baseline's and the difference."""
    weights = bootstrap.weights(scores["patient_id"])
    measures = {
        subject.name: measure_class(
            scores["is_true"].to_numpy(bool),
            scores[subject.probability].to_numpy(),
            scores[subject.is_predicted].to_numpy(bool),
            weights,
        )
        for subject in _subjects_in(scores)
    }
    if "diameter" in measures:
        measures["difference"] = {
            name: measures["classifier"][name] - measures["diameter"][name] for name in MEASURES
        }
    return measures
