"""The measures of a diagnostic study, with intervals that treat each patient as one unit.

*Scores* are rows of the table `classifier_scores`. *Weights* are from `Bootstrap.weights`: each
row says how often each sample counts, in the data and then in each resample.

Source: STARD (Bossuyt 2015, doi 10.1136/bmj.h5527); for calibration, Van Calster 2019 (doi
10.1186/s12916-019-1466-7).
"""

from collections.abc import Sequence
from functools import partial
from typing import NamedTuple

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike

from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray
from quorum.core.tables import Row
from quorum.metrics.bootstrap import Bootstrap, Estimate, split_repeats
from quorum.metrics.classification import (
    BINS,
    ClassMeasures,
    measure_class,
    weighted_auc,
)
from quorum.metrics.intervals import bounded_estimate, patients_by_class, proportion
from quorum.metrics.reliability import kappa
from quorum.names.classes import order_grades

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
    for name, class_scores in _by_class(scores).items():
        for row in _class_rows(class_scores, bootstrap):
            rows.append({"class": name, **row})
        for (fold, run_seed), run_scores in class_scores.groupby(["fold", "seed"]):
            for row in _class_rows(run_scores, Bootstrap(resamples=0)):
                rows.append({"class": name, "fold": fold, "seed": run_seed, **row})
    return pd.DataFrame(rows, columns=_SUMMARY_COLUMNS)


def with_own_counts(summary: pd.DataFrame, scores: pd.DataFrame) -> pd.DataFrame:
    """Return the classifier's rows of `summarize` for all runs, and each class's `prevalence`.

    Their `num_samples` and `num_patients` count what each measure rests on: for the sensitivity the
    positives, and for the PPV those that were predicted positive.
    """
    pooled = summary[summary["fold"].isna() & (summary["subject"] == "classifier")]
    rows: list[Row] = pooled[pooled["class"] == ALL_CLASSES].to_dict("records")
    for name, class_scores in _by_class(scores).items():
        is_true = class_scores["is_true"].to_numpy(bool)
        denominators = _denominators(is_true, class_scores["is_called"].to_numpy(bool))
        counts = {measure: _counts(class_scores[mask]) for measure, mask in denominators.items()}
        samples = class_scores.drop_duplicates("sample_id")
        prevalence = proportion(samples["is_true"], samples["patient_id"])
        rows.append({"class": name, "measure": "prevalence", **prevalence.as_row()})
        for row in pooled[pooled["class"] == name].to_dict("records"):
            rows.append(row | counts.get(row["measure"], {}))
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


def resample_mean_auroc(scores: pd.DataFrame, bootstrap: Bootstrap) -> FloatArray:
    """Return the mean AUROC over the classes of one of `split_repeats`: (1 + resamples,)."""
    # Classes may have labels of different patients, but must share their resamples.
    cohort = scores.drop_duplicates("sample_id")["patient_id"]
    areas = []
    for _, rows in scores.groupby("class"):
        area = partial(weighted_auc, rows["probability"], rows["is_true"], folds=rows["fold"])
        areas.append(bootstrap.resample(area, rows["patient_id"], cohort))
    return _mean_over_classes(np.transpose(areas))


def auroc_groups(scores: pd.DataFrame) -> list[Array]:
    """Return the `groups` of `bounded_estimate` for the AUROC, or for its mean over classes."""
    groups = []
    for _, rows in scores.groupby("class"):
        paired = rows[rows.groupby("fold")["is_true"].transform("nunique") > 1]
        if len(paired):
            groups += patients_by_class(paired["patient_id"], paired["is_true"])
    return groups


def _by_class(scores: pd.DataFrame) -> dict[str, pd.DataFrame]:
    # A class may itself be called `all`, as acute lymphoblastic leukaemia is.
    names = scores["class"].replace(ALL_CLASSES, f"class {ALL_CLASSES}").to_numpy()
    return {str(name): rows for name, rows in scores.groupby(names, sort=False)}


def _denominators(is_true: BoolArray, is_predicted: BoolArray) -> dict[str, BoolArray]:
    """Return the samples that each proportion is taken of."""
    return {
        "sensitivity": is_true,
        "specificity": ~is_true,
        "ppv": is_predicted,
        "npv": ~is_predicted,
        "accuracy": np.ones_like(is_true),
    }


def _subjects_in(scores: pd.DataFrame) -> list[_Subject]:
    """Return the predictors that the scores have columns for: the classifier, maybe diameter."""
    return [subject for subject in _SUBJECTS if subject.probability in scores]


def _overall_rows(scores: pd.DataFrame, bootstrap: Bootstrap, is_exclusive: bool) -> list[Row]:
    """Return one row per measure over all classes, averaged over the runs."""
    estimates = _estimate_confusion(scores, bootstrap) if is_exclusive else {}
    areas = [resample_mean_auroc(run, bootstrap) for run in split_repeats(scores)]
    estimates["auroc"] = bounded_estimate(np.mean(areas, axis=0), auroc_groups(scores))
    shared_columns = {"class": ALL_CLASSES, "subject": "classifier", **_counts(scores)}
    return [
        {"measure": measure, **shared_columns, **estimate.as_row()}
        for measure, estimate in estimates.items()
    ]


def _estimate_confusion(scores: pd.DataFrame, bootstrap: Bootstrap) -> dict[str, Estimate]:
    """Return the measures of the confusion matrix of exclusive classes, averaged over the runs."""
    classes = scores["class"].unique().tolist()
    grades = order_grades(classes)
    runs = [_resample_confusion(run, grades or classes, bootstrap) for run in split_repeats(scores)]
    accuracies, balanced_accuracies, kappas = np.mean(runs, axis=0).T
    true_rows = scores[scores["is_true"]]
    patients = true_rows["patient_id"]
    by_class = [group for _, group in patients.groupby(true_rows["class"].to_numpy())]
    estimates = {
        "accuracy": _estimate_share(accuracies, true_rows["is_called"], patients),
        "balanced_accuracy": bounded_estimate(balanced_accuracies, by_class),
    }
    if grades:
        estimates["weighted_kappa"] = bounded_estimate(kappas, by_class, is_signed=True)
    return estimates


@np.errstate(invalid="ignore")
def _resample_confusion(
    scores: pd.DataFrame, classes: Sequence[str], bootstrap: Bootstrap
) -> FloatArray:
    """Return one run's accuracy, balanced accuracy and weighted kappa: (1 + resamples, 3)."""
    numbered = scores.assign(number=pd.Index(classes).get_indexer(pd.Index(scores["class"])))
    true_rows = numbered[numbered["is_true"]].set_index("sample_id")
    predicted_rows = numbered[numbered["is_called"]].set_index("sample_id").loc[true_rows.index]
    size = len(classes)
    cells = (true_rows["number"] * size + predicted_rows["number"]).to_numpy()
    ranks = np.arange(size, dtype=float)

    def measure(weights: IntArray) -> FloatArray:
        # (rows, true class, predicted class)
        counts = np.array([np.bincount(cells, row, size**2) for row in weights], float)
        matrices = counts.reshape(-1, size, size)
        num_correct = matrices.diagonal(axis1=1, axis2=2)
        accuracies = num_correct.sum(1) / weights.sum(1)
        balanced_accuracies = _mean_over_classes(num_correct / matrices.sum(2))
        kappas = kappa(matrices, (ranks[:, None] - ranks) ** 2)
        return np.column_stack([accuracies, balanced_accuracies, kappas])

    return bootstrap.resample(measure, true_rows["patient_id"])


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
    runs = split_repeats(scores)
    resampled = {}
    estimates = {}
    for subject in _subjects_in(scores):
        means = np.mean([_resample_class(run, subject, bootstrap) for run in runs], axis=0)
        resampled[subject.name] = dict(zip(MEASURES, means.T, strict=True))
        estimates[subject.name] = _estimate_class(resampled[subject.name], scores, subject)
    if "diameter" in resampled:
        groups = patients_by_class(scores["patient_id"], scores["is_true"])
        estimates["difference"] = {
            name: bounded_estimate(values - resampled["diameter"][name], groups, is_signed=True)
            for name, values in resampled["classifier"].items()
        }
    counts = _counts(scores)
    return [
        {"subject": name, "measure": measure, **counts, **by_measure[measure].as_row()}
        for name, by_measure in estimates.items()
        for measure in MEASURES
    ]


def _resample_class(scores: pd.DataFrame, subject: _Subject, bootstrap: Bootstrap) -> FloatArray:
    """Return one run's `MEASURES` of one class: (1 + resamples, measures)."""
    is_true = scores["is_true"].to_numpy(bool)
    probability = scores[subject.probability].to_numpy(float)
    is_predicted = scores[subject.is_predicted].to_numpy(bool)
    folds = scores["fold"].to_numpy()

    def measure(weights: IntArray) -> FloatArray:
        measures = measure_class(is_true, probability, is_predicted, weights, folds)
        return np.column_stack([measures[name] for name in MEASURES])

    return bootstrap.resample(measure, scores["patient_id"])


def _estimate_class(
    values: ClassMeasures, scores: pd.DataFrame, subject: _Subject
) -> dict[str, Estimate]:
    """Return the measures of one class with their intervals, from their resamples."""
    patients = scores["patient_id"].factorize()[0]
    is_true = scores["is_true"].to_numpy(bool)
    is_predicted = scores[subject.is_predicted].to_numpy(bool)
    is_correct = is_true == is_predicted
    estimates = {
        name: _estimate_share(values[name], is_correct[is_counted], patients[is_counted])
        for name, is_counted in _denominators(is_true, is_predicted).items()
    }
    both_classes = patients_by_class(patients, is_true)
    groups = {
        "auroc": auroc_groups(scores),
        "balanced_accuracy": both_classes,
        "average_precision": [min(both_classes, key=lambda group: len(np.unique(group)))],
        "brier": [patients],
        "calibration_in_the_large": [patients],
    }
    for name, its_groups in groups.items():
        is_signed = name == "calibration_in_the_large"
        estimates[name] = bounded_estimate(values[name], its_groups, is_signed=is_signed)
    estimates["calibration_error"] = _estimate_error(values["calibration_error"], both_classes)
    return estimates


def _estimate_share(values: FloatArray, is_correct: ArrayLike, patients: ArrayLike) -> Estimate:
    """Return a `proportion`; without an interval if its `values` weren't resampled."""
    if len(values) == 1 or np.isnan(values[0]):
        return Estimate.from_resamples(values)
    share = proportion(is_correct, patients)
    return Estimate(float(values[0]), share.low, share.high)


def _estimate_error(errors: FloatArray, groups: Sequence[Array]) -> Estimate:
    """Return the calibration error. Its resamples pile up at 0, so their percentiles count too."""
    bounded = bounded_estimate(errors, groups)
    percentile = Estimate.from_resamples(errors)
    if np.isnan(bounded.low):
        return bounded
    return Estimate(
        bounded.value, min(bounded.low, percentile.low), max(bounded.high, percentile.high)
    )
