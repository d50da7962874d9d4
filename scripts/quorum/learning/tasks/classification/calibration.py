"""A classifier's thresholds, and its baseline: a logistic regression on the diameter alone."""

from typing import Annotated

import numpy as np
from numpy.typing import ArrayLike
from pydantic import Field

from quorum.core.arrays import Array, FloatArray
from quorum.learning.training.records import CalibrationSummary
from quorum.learning.training.task import Calibration

# scikit-learn's C: large enough for almost no regularisation.
_INVERSE_PENALTY = 1e6


class DiameterBaseline(Calibration):
    """The probability of one class, given only the diameter."""

    slope: float
    """Increase of the logit per mm."""
    intercept: float
    """The logit at 0 mm."""
    threshold: float = 0.5
    """Probability from which the class is predicted."""

    def probability(self, diameter_mm: ArrayLike) -> FloatArray:
        """Return the probability of the class for each diameter."""
        logits = self.slope * np.asarray(diameter_mm, float) + self.intercept
        probabilities: FloatArray = 1 / (1 + np.exp(-logits))
        return probabilities


class MapVerdict(Calibration):
    """Whether the detector behind a lesion map has found something."""

    is_shown: bool
    """Whether it separates the classes clearly, beyond chance, and alike in all folds."""
    auroc: float
    """How well it does, in a cross-validation among the training images."""


class ClassificationCalibration(Calibration):
    """The calibration of a classifier. Each tuple has one entry per output."""

    class_weights: tuple[float, ...]
    """The weights in the loss, whose effect is taken out of the probabilities."""
    thresholds: tuple[Annotated[float, Field(ge=0, le=1)], ...]
    """Probability from which a class is predicted, unless the classes are exclusive."""
    diameter: tuple[DiameterBaseline, ...] = ()
    """The baseline; empty if the samples have no diameter."""
    negative_class: str | None = None
    """Of two exclusive classes, the name of the one without an output."""
    map_verdicts: tuple[MapVerdict, ...] = ()
    """Empty without a lesion map, and for a model of Quorum 3.2, which didn't test it."""

    def summary(self) -> CalibrationSummary:
        """Return the thresholds."""
        return CalibrationSummary(details={"thresholds": list(self.thresholds)})


def fit_diameter(
    train_mm: FloatArray, validation_mm: FloatArray, train_target: Array, validation_target: Array
) -> list[DiameterBaseline]:
    """Return each class's baseline: a logistic regression on the diameter.

    It is fitted to the training samples, and its threshold is chosen on the validation samples.

    The diameters are (n,), and the targets (n, classes) with 0 or 1.
    """
    from sklearn.linear_model import LogisticRegression

    baselines = []
    for train_labels, validation_labels in zip(train_target.T, validation_target.T, strict=True):
        regression = LogisticRegression(C=_INVERSE_PENALTY).fit(train_mm[:, None], train_labels)
        baseline = DiameterBaseline(
            slope=float(regression.coef_[0, 0]), intercept=float(regression.intercept_[0])
        )
        threshold = choose_threshold(baseline.probability(validation_mm), validation_labels)
        baselines.append(baseline.replace(threshold=threshold or fixed_threshold(train_labels)))
    return baselines


def choose_threshold(probabilities: FloatArray, labels: Array) -> float | None:
    """Return the threshold with the highest sum of sensitivity and specificity.

    Unlike the accuracy, that doesn't give up on a rare class. Of several, it is the middle one.
    Both arguments are (samples,), with nan for what is unknown; a label is 0 or 1. The result is
    None if a class is missing, or all probabilities are equal.

    Source: Youden 1950, Index for rating diagnostic tests.
    """
    is_predicted = np.isfinite(probabilities)
    positives = np.sort(probabilities[is_predicted & (labels == 1)])
    negatives = np.sort(probabilities[is_predicted & (labels == 0)])
    values = np.union1d(positives, negatives)
    if not len(positives) or not len(negatives) or len(values) < 2:
        return None
    thresholds = (values[1:] + values[:-1]) / 2
    sensitivity = 1 - np.searchsorted(positives, thresholds) / len(positives)
    specificity = np.searchsorted(negatives, thresholds) / len(negatives)
    sums = sensitivity + specificity
    best = thresholds[np.isclose(sums, sums.max())]
    return float(best[len(best) // 2])


def fixed_threshold(training_labels: Array) -> float:
    """Return the prevalence among labels (n,) of 0, 1 or nan, counting each class at least once.

    For calibrated probabilities, that is the threshold which `choose_threshold` estimates.
    """
    num_positives = max(int((training_labels == 1).sum()), 1)
    num_negatives = max(int((training_labels == 0).sum()), 1)
    return num_positives / (num_positives + num_negatives)
