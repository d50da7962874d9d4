"""A classifier's measures, such as the AUROC, for any weights of the samples."""

from typing import TypeAlias

import numpy as np
from numpy.typing import ArrayLike

from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray
from quorum.metrics.calibration import CalibrationBins

BINS = CalibrationBins(5)
"""Bins of the probability, for calibration. A fold has only about a hundred nodules."""

ClassMeasures: TypeAlias = dict[str, FloatArray]
"""Each measure by its name, with one value per row of the weights."""


def weighted_auc(
    scores: ArrayLike,
    is_positive: ArrayLike,
    weights: Array,
    is_pair: BoolArray | None = None,
    *,
    folds: ArrayLike | None = None,
) -> FloatArray:
    """Return the area under the ROC curve for each row of weights.

    That is the share of pairs in which the positive sample has the higher score; a tie is half.

    Args:
        scores: Each sample's score.
        is_positive: Each sample's label.
        weights: (rows, samples), as from `Bootstrap.weights`.
        is_pair: Which pairs count in a matched analysis: (positives, negatives). Without it, the
            pairs are counted by sorting.
        folds: Each sample's fold. Only pairs within a fold count, because the folds' models are
            calibrated differently (Forman 2010, doi 10.1145/1882471.1882479).

    Returns:
        (rows,); nan for a row without a pair, or if a score is nan.
    """
    scores = np.asarray(scores, float)
    is_positive = np.asarray(is_positive, bool)
    folds = np.zeros(len(scores)) if folds is None else np.asarray(folds)
    if np.isnan(scores).any():
        return np.full(len(weights), np.nan)
    num_won = np.zeros(len(weights))
    num_pairs = np.zeros(len(weights))
    for fold in np.unique(folds):
        in_fold = folds == fold
        positives = np.flatnonzero(in_fold & is_positive)
        negatives = np.flatnonzero(in_fold & ~is_positive)
        sides = scores[positives], scores[negatives], weights.take(negatives, axis=1)
        if is_pair is None:
            beaten, paired = _count_negatives(*sides)
        else:
            fold_pairs = is_pair[np.ix_(in_fold[is_positive], in_fold[~is_positive])]
            beaten, paired = _count_matched_negatives(*sides, fold_pairs)
        num_won += (weights[:, positives] * beaten).sum(1)
        num_pairs += (weights[:, positives] * paired).sum(1)
    areas = np.full(len(weights), np.nan)
    np.divide(num_won, num_pairs, out=areas, where=num_pairs > 0)
    return areas


@np.errstate(invalid="ignore")
def measure_class(
    is_true: BoolArray,
    probability: FloatArray,
    is_predicted: BoolArray,
    weights: IntArray,
    folds: IntArray | None = None,
) -> ClassMeasures:
    """Return the measures of one class for each row of the weights; nan where one is undefined.

    The first three arguments are (samples,); `weights` is (1 + resamples, samples), from
    `Bootstrap.weights`. With each sample's fold, the AUROC counts only pairs within a fold.
    """
    total = weights.sum(1)
    true_positives = weights @ (is_predicted & is_true)
    true_negatives = weights @ (~is_predicted & ~is_true)
    sensitivity = true_positives / (weights @ is_true)
    specificity = true_negatives / (weights @ ~is_true)
    return {
        "auroc": weighted_auc(probability, is_true, weights, folds=folds),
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
    gaps = in_bin * (probability - is_true)[:, None]
    counts = weights.astype(float)
    squared_counts = counts**2
    # These are (1 + resamples, bins).
    sizes = counts @ in_bin
    num_pairs = sizes**2 - squared_counts @ in_bin
    squares = ((counts @ gaps) ** 2 - squared_counts @ gaps**2) / num_pairs.clip(min=1)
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
    positives = order[is_true[order]]
    # Each positive sample is a threshold, which accepts all down to the last that ties with it.
    thresholds = -probability[positives]
    last_accepted = np.searchsorted(-probability[order], thresholds, "right") - 1
    last_hit = np.searchsorted(thresholds, thresholds, "right") - 1
    # These are (1 + resamples, positives).
    positive_weights = weights.take(positives, axis=1)
    num_predicted = weights.take(order, axis=1).cumsum(1)[:, last_accepted]
    precisions = positive_weights.cumsum(1)[:, last_hit] / num_predicted.clip(min=1)
    with np.errstate(invalid="ignore"):
        averages: FloatArray = (positive_weights * precisions).sum(1) / positive_weights.sum(1)
    return averages


def _count_negatives(
    positives: FloatArray, negatives: FloatArray, weights: Array
) -> tuple[FloatArray, FloatArray]:
    """Return how many negative scores each positive one beats, and with how many it is paired.

    `weights` is (rows, negatives). The results broadcast to (rows, positives).
    """
    order = np.argsort(negatives)
    running_totals = np.pad(weights.take(order, axis=1).cumsum(1), ((0, 0), (1, 0)))
    lower = running_totals[:, np.searchsorted(negatives[order], positives, "left")]
    lower_or_tied = running_totals[:, np.searchsorted(negatives[order], positives, "right")]
    return (lower + lower_or_tied) / 2, running_totals[:, -1:]


def _count_matched_negatives(
    positives: FloatArray, negatives: FloatArray, weights: Array, is_pair: BoolArray
) -> tuple[FloatArray, FloatArray]:
    """Return `_count_negatives` among only some pairs, (positives, negatives)."""
    wins = np.heaviside(positives[:, None] - negatives, 0.5)
    return weights @ (is_pair * wins).T, weights @ is_pair.T.astype(float)
