"""Measures of each class against all others, with intervals by bootstrap over patients.

*Scores* are rows of the table `classifier_scores`. *Weights* are from `Bootstrap.weights`: each
row says how often each sample counts, in the data and then in each resample.
"""

from typing import NamedTuple, TypeAlias

import numpy as np
import pandas as pd

from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.core.bootstrap import Bootstrap, Estimate, split_repeats, weighted_auc
from quorum.core.calibration_bins import CalibrationBins
from quorum.core.tables import Row

BINS = CalibrationBins(5)
"""Bins of the probability, for calibration. A fold has only about a hundred nodules."""
MEASURES = ("auroc", "average_precision", "accuracy", "brier", "calibration_error")

_Measures: TypeAlias = dict[str, FloatArray]
"""Each of `MEASURES`, with one value per row of the weights."""


class _Subject(NamedTuple):
    """Who predicts, and in which columns of the scores."""

    name: str
    probability: str
    is_called: str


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


def summarize(
    scores: pd.DataFrame, *, resamples: int, seed: int, is_exclusive: bool = False
) -> pd.DataFrame:
    """Return the table `classifier_summary`: all runs with 95 % intervals, then each run.

    If each sample has exactly one class (`is_exclusive`), the overall accuracy comes first.
    """
    bootstrap = Bootstrap(resamples, seed)
    rows = []
    if is_exclusive:
        rows.append(_overall_accuracy(scores, bootstrap))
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
        called_classes = scores.loc[scores["is_called"], [*keys, "class"]]
        pairs = true_classes.merge(called_classes, on=keys, suffixes=("_true", "_called"))
    else:
        negation = "not " + scores["class"]
        pairs = pd.DataFrame(
            {
                "class_true": scores["class"].where(scores["is_true"], negation),
                "class_called": scores["class"].where(scores["is_called"], negation),
            }
        )
    return pairs.groupby(["class_true", "class_called"]).size().rename("num_scores").reset_index()


def measure_class(
    is_true: BoolArray, probability: FloatArray, is_called: BoolArray, weights: IntArray
) -> _Measures:
    """Return `MEASURES` of one class for each row of the weights; nan if no sample has it.

    The first three arguments are (samples,); `weights` is (1 + resamples, samples), from
    `Bootstrap.weights`.
    """
    if not is_true.any():
        return dict.fromkeys(MEASURES, np.full(len(weights), np.nan))
    total = weights.sum(1)
    # The calibration error has no interval, so only row 0, the data as they are, gets a value.
    calibration_errors = np.full(len(weights), np.nan)
    calibration_errors[0] = calibration_error(is_true, probability)
    return {
        "auroc": weighted_auc(probability, is_true, weights),
        "average_precision": average_precision(is_true, probability, weights),
        "accuracy": weights @ (is_called == is_true) / total,
        "brier": weights @ (probability - is_true) ** 2 / total,
        "calibration_error": calibration_errors,
    }


def calibration_error(is_true: BoolArray, probability: FloatArray) -> float:
    """Return the root mean square gap between probability and observed share, over the bins.

    Both arguments are (samples,).

    With few samples, chance alone makes larger gaps than miscalibration does. So the variance of
    each bin's mean gap is subtracted from its squared gap. Bootstrap resamples would add more such
    noise, so this measure gets no interval. The result is nan if no bin has two samples.

    Source: Kumar 2019, Verified uncertainty calibration (arXiv 1909.10155), section 4.
    """
    gaps = pd.Series(probability - is_true).groupby(BINS.index_of(probability))
    sizes = gaps.size().to_numpy()
    has_variance = sizes > 1
    if not has_variance.any():
        return np.nan
    squares = gaps.mean().to_numpy() ** 2 - gaps.var().to_numpy() / sizes
    mean_square = np.average(squares[has_variance], weights=sizes[has_variance])
    return float(np.sqrt(max(0, mean_square)))


def average_precision(is_true: BoolArray, probability: FloatArray, weights: IntArray) -> FloatArray:
    """Return the mean precision over the steps of recall, for each row of the weights.

    `is_true` and `probability` are (samples,); `weights` is (1 + resamples, samples), from
    `Bootstrap.weights`.

    It is nan for a row without a positive sample.
    """
    order = np.argsort(-probability, kind="stable")
    # Each distinct probability is a threshold. It calls the samples in `order` up to the last one
    # with that probability: the one before the next drop, or the very last.
    before_drops = np.flatnonzero(np.diff(probability[order]))
    last_of_ties = np.append(before_drops, len(order) - 1)
    # The counts are (1 + resamples, thresholds).
    num_called = weights[:, order].cumsum(1)[:, last_of_ties]
    num_hits = (weights * is_true)[:, order].cumsum(1)[:, last_of_ties]
    new_hits = np.diff(num_hits, axis=1, prepend=0)
    num_positives = num_hits[:, -1]
    with np.errstate(invalid="ignore"):
        precisions = np.nan_to_num(num_hits / num_called)
        averages: FloatArray = (new_hits * precisions).sum(1) / num_positives
    return averages


def _subjects_in(scores: pd.DataFrame) -> list[_Subject]:
    """Return the predictors that the scores have columns for: the classifier, maybe diameter."""
    return [subject for subject in _SUBJECTS if subject.probability in scores]


def _overall_accuracy(scores: pd.DataFrame, bootstrap: Bootstrap) -> Row:
    """Return the row with the share of samples whose predicted class is the true one.

    The classes must be exclusive: then each sample has one row per run in which `is_called` holds.
    """
    called = scores[scores["is_called"]]
    num_samples = called["sample_id"].nunique()
    return {
        "class": "all",
        "subject": "classifier",
        "measure": "accuracy",
        **bootstrap.mean(called["is_true"], called["patient_id"]).as_row(),
        "num_samples": num_samples,
        "num_true": num_samples,
    }


def _class_rows(scores: pd.DataFrame, bootstrap: Bootstrap) -> list[Row]:
    """Return one row per predictor (`subject`) and measure of one class, averaged over its runs."""
    runs = [_measure_subjects(run, bootstrap) for run in split_repeats(scores)]
    counts = {
        "num_samples": scores["sample_id"].nunique(),
        "num_true": scores.loc[scores["is_true"], "sample_id"].nunique(),
        "num_patients": scores["patient_id"].nunique(),
    }
    rows: list[Row] = []
    for subject in runs[0]:
        for measure in MEASURES:
            values = np.mean([run[subject][measure] for run in runs], axis=0)
            estimate = Estimate.from_resamples(values)
            rows.append({"subject": subject, "measure": measure, **counts, **estimate.as_row()})
    return rows


def _measure_subjects(scores: pd.DataFrame, bootstrap: Bootstrap) -> dict[str, _Measures]:
    """Return the classifier's measures and, with a diameter, the baseline's and the difference."""
    weights = bootstrap.weights(scores["patient_id"])
    measures = {
        subject.name: measure_class(
            scores["is_true"].to_numpy(),
            scores[subject.probability].to_numpy(),
            scores[subject.is_called].to_numpy(),
            weights,
        )
        for subject in _subjects_in(scores)
    }
    if "diameter" in measures:
        measures["difference"] = {
            name: measures["classifier"][name] - measures["diameter"][name] for name in MEASURES
        }
    return measures
