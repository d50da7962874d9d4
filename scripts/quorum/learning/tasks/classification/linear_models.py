"""The logistic regression of a linear probe, and its calibration by cross-validation.

*Labels* are class numbers (n,). A model of two classes has one output: the second one's logit.
"""

from typing import NamedTuple, Self

import numpy as np
import scipy  # loads its parts on first use

from quorum.core.arrays import Array, FloatArray, IntArray

# No feature is divided by a spread near 0: few labels would make much of what hardly ever changes.
_ADDED_SHARE_OF_SPREAD = 0.1
_MIN_SPREAD = 1e-6
_MAX_ITERATIONS = 1000
# The logit of a class that no sample has: it is never predicted.
_UNSEEN_CLASS_LOGIT = -10.0
# Calibration never reverses the order of the predictions.
_SLOPE_LIMITS = (0.05, 20.0)


class LinearModel(NamedTuple):
    """A map from features to outputs."""

    weights: FloatArray
    """(outputs, features)."""
    biases: FloatArray
    """(outputs,)."""

    def apply(self, features: FloatArray) -> FloatArray:
        """Return the outputs (n, outputs) of features (n, features)."""
        return features @ self.weights.T + self.biases


class Standardisation(NamedTuple):
    """Turns features into z-scores, so that a penalty doesn't depend on their scales."""

    mean: FloatArray
    spread: FloatArray

    @classmethod
    def fit(cls, features: FloatArray) -> Self:
        """Return the standardisation of training features (n, features)."""
        spread = features.std(0)
        return cls(features.mean(0), spread + _ADDED_SHARE_OF_SPREAD * spread.mean() + _MIN_SPREAD)

    def apply(self, features: FloatArray) -> FloatArray:
        """Return the z-scores of features (n, features)."""
        return (features - self.mean) / self.spread


def fit_logistic(
    features: FloatArray, labels: IntArray, num_classes: int, penalty: float
) -> LinearModel:
    """Return a logistic regression on features (n, features), with an L2 penalty.

    It has an output even for the classes that the labels lack.
    """
    from sklearn.linear_model import LogisticRegression

    seen = np.unique(labels)
    weights = np.zeros((num_classes, features.shape[1]))
    biases = np.full(num_classes, _UNSEEN_CLASS_LOGIT)
    biases[seen] = 0
    if len(seen) > 1:
        regression = LogisticRegression(C=1 / penalty, max_iter=_MAX_ITERATIONS)
        regression.fit(features, labels)
        # Of two classes, scikit-learn fits only the second; the first has the logit 0.
        fitted = seen[1:] if len(seen) == 2 else seen
        weights[fitted] = regression.coef_
        biases[fitted] = regression.intercept_
    if num_classes == 2:
        return LinearModel(weights[1:], np.diff(biases))
    return LinearModel(weights, biases)


def fit_calibrated(
    features: FloatArray, labels: IntArray, folds: Array, num_classes: int, penalty: float
) -> tuple[LinearModel, FloatArray]:
    """Return `fit_logistic` of all samples, calibrated on their out-of-fold predictions.

    Args:
        features: (n, features).
        labels: (n,).
        folds: Each sample's fold, (n,).
        num_classes: At least 2.
        penalty: The strength of the L2 penalty.

    Returns:
        The model, and the calibrated out-of-fold logits (n, outputs). They are nan for a sample
        whose class no other fold has. If that leaves a single class, nothing is calibrated.
    """
    model = fit_logistic(features, labels, num_classes, penalty)
    logits = np.full((len(labels), len(model.biases)), np.nan)
    for fold in np.unique(folds):
        is_trained = folds != fold
        fold_model = fit_logistic(features[is_trained], labels[is_trained], num_classes, penalty)
        is_predicted = ~is_trained & np.isin(labels, labels[is_trained])
        logits[is_predicted] = fold_model.apply(features[is_predicted])

    is_predicted = np.isfinite(logits[:, 0])
    if len(np.unique(labels[is_predicted])) < 2:
        return model, logits
    slope, offsets = _fit_platt_scaling(logits[is_predicted], labels[is_predicted], num_classes)
    calibrated = LinearModel(slope * model.weights, slope * model.biases + offsets)
    return calibrated, slope * logits + offsets


def _fit_platt_scaling(
    logits: FloatArray, labels: IntArray, num_classes: int
) -> tuple[float, FloatArray]:
    """Return the slope and the offsets (outputs,) that make logits (n, outputs) most likely.

    Source: Platt 1999, Probabilistic outputs for support vector machines. Its soft targets keep a
    few separable samples from giving certainty.
    """
    smoothing = 1 / (np.bincount(labels)[labels, None] + 2)
    is_true = labels[:, None] == np.arange(num_classes)
    target = np.where(is_true, 1 - smoothing, smoothing / (num_classes - 1))

    def cross_entropy(parameters: FloatArray) -> float:
        scaled = parameters[0] * logits + parameters[1:]
        if num_classes == 2:
            scaled = np.hstack([np.zeros_like(scaled), scaled])
        return float(-(target * scipy.special.log_softmax(scaled, axis=1)).sum())

    num_outputs = logits.shape[1]
    start = np.append(1.0, np.zeros(num_outputs))
    bounds = [_SLOPE_LIMITS, *[(-np.inf, np.inf)] * num_outputs]
    best = scipy.optimize.minimize(cross_entropy, start, bounds=bounds).x
    return float(best[0]), best[1:]
