"""The logistic regression of a linear probe, and its calibration by cross-validation.

*Labels* are class numbers (n,). A model of two classes has one output: the second one's logit.

A probe of 14 findings needs 70 regressions on the same features. They are fitted together, because
reading a gigabyte of features takes longer than computing with them.
"""

from collections.abc import Callable, Sequence
from typing import NamedTuple, Self

import numpy as np
import scipy  # loads its parts on first use

from quorum.core.arrays import Array, FloatArray, IntArray

UNKNOWN = -1
"""The label of a sample that a regression ignores."""

# No feature is divided by a spread near 0: few labels would make much of what hardly ever changes.
_ADDED_SHARE_OF_SPREAD = 0.1
_MIN_SPREAD = 1e-6
_MAX_ITERATIONS = 1000
# The fit ends when the weights are about this many standard errors from the optimum.
_TOLERANCE = 0.003
_NUM_PRINCIPAL_AXES = 512
# The logit of a class that no sample has: it is never predicted.
_UNSEEN_CLASS_LOGIT = -10.0
# Calibration never reverses the order of the predictions.
_SLOPE_LIMITS = (0.05, 20.0)
# ASSUME: two models' logits count equally, give or take this share (choice). The better one at home
# may be the worse one at another hospital, so only many samples may shift their shares.
_SHARE_STD = 0.25


class LinearModel(NamedTuple):
    """A map from features to outputs."""

    weights: FloatArray
    """(outputs, features)."""
    biases: FloatArray
    """(outputs,)."""

    @classmethod
    def join(cls, models: Sequence[Self]) -> Self:
        """Return a model with the outputs of several."""
        weights, biases = zip(*models, strict=True)
        return cls(np.concatenate(weights), np.concatenate(biases))

    def apply(self, features: FloatArray) -> FloatArray:
        """Return the outputs (n, outputs) of features (n, features)."""
        logits: FloatArray = features @ self.weights.T + self.biases
        return logits


class Standardisation(NamedTuple):
    """Turns features into z-scores, so that a penalty doesn't depend on their scales."""

    mean: FloatArray
    spread: FloatArray

    @classmethod
    def fit(cls, features: FloatArray) -> Self:
        """Return the standardisation of training features (n, features)."""
        # Unlike `std`, this makes no copy of the features.
        mean = features.mean(0, dtype=float)
        mean_square = np.einsum("nf,nf->f", features, features, dtype=float) / len(features)
        spread = np.sqrt(np.maximum(mean_square - mean**2, 0))
        return cls(mean, spread + _ADDED_SHARE_OF_SPREAD * spread.mean() + _MIN_SPREAD)

    def apply(self, features: FloatArray) -> FloatArray:
        """Return the z-scores of features (n, features)."""
        return (features - self.mean) / self.spread


def fit_logistic(
    features: FloatArray, labels: IntArray, num_classes: int, penalty: float
) -> LinearModel:
    """Return a logistic regression on features (n, features), with an L2 penalty.

    It has an output even for the classes that the labels lack.
    """
    (model,) = _fit_together(features, labels[:, None], num_classes, penalty)
    return model


def fit_calibrated(
    features: FloatArray,
    labels: IntArray,
    folds: Array,
    num_classes: int,
    penalty: float,
    other_logits: FloatArray | None = None,
) -> tuple[LinearModel, FloatArray]:
    """Return `fit_logistic` of all samples, calibrated on their out-of-fold predictions.

    Args:
        features: (n, features). They aren't copied.
        labels: (n,), or (n, findings) for a regression per finding. Some may be `UNKNOWN`.
        folds: Each sample's fold, (n,).
        num_classes: At least 2.
        penalty: The strength of the L2 penalty.
        other_logits: A second model's out-of-fold logits (n, outputs), to be averaged with the
            regression's. The returned model takes them as further features, after the others.

    Returns:
        The model with the outputs of all findings, and its calibrated out-of-fold logits
        (n, outputs). They are nan for a sample whose class is unknown, or in no other fold. If that
        leaves a finding a single class, it isn't calibrated.
    """
    findings = labels.reshape(len(labels), -1).T
    held_out = [folds == fold for fold in np.unique(folds)]
    label_sets = []
    for finding in findings:
        label_sets += [finding, *(np.where(is_held, UNKNOWN, finding) for is_held in held_out)]
    fitted = _fit_together(features, np.column_stack(label_sets), num_classes, penalty)
    predictions = np.hsplit(LinearModel.join(fitted).apply(features), len(fitted))

    others = [] if other_logits is None else [np.hsplit(other_logits, len(findings))]
    models = []
    all_logits = []
    all_other_slopes = []
    for index, finding in enumerate(findings):
        first = index * (1 + len(held_out))
        model = fitted[first]
        logits = np.full_like(predictions[first], np.nan)
        for number, is_held in enumerate(held_out, start=first + 1):
            is_predicted = is_held & (finding != UNKNOWN) & np.isin(finding, finding[~is_held])
            logits[is_predicted] = predictions[number][is_predicted]
        by_model = np.stack([logits, *(other[index] for other in others)], axis=2)
        slopes, offsets = _fit_platt_scaling(by_model, finding, num_classes)
        slope, *other_slopes = slopes.tolist()
        models.append(LinearModel(slope * model.weights, slope * model.biases + offsets))
        all_logits.append(by_model @ slopes + offsets)
        all_other_slopes += other_slopes * len(offsets)
    weights, biases = LinearModel.join(models)
    if others:
        weights = np.hstack([weights, np.diag(all_other_slopes)])
    return LinearModel(weights, biases), np.hstack(all_logits)


class _CrossEntropy:
    """The loss of several regressions, given their labels (n, regressions).

    Attributes:
        prior_logits: The best logits without any feature: (regressions, outputs).
        curvatures: The loss's mean second derivative there, in the same shape.
    """

    def __init__(self, labels: IntArray, num_classes: int) -> None:
        is_true = labels[..., None] == np.arange(num_classes)
        counts = is_true.sum(0)
        self._is_seen = counts > 0
        # A single class leaves nothing to learn.
        self._is_used = ((labels != UNKNOWN) & (self._is_seen.sum(1) > 1))[..., None]
        self._is_binary = num_classes == 2
        outputs = slice(1 if self._is_binary else 0, None)
        self._is_true = is_true[..., outputs]

        shares = counts.clip(min=1) / counts.sum(1, keepdims=True).clip(min=1)
        log_shares = np.where(self._is_seen, np.log(shares), _UNSEEN_CLASS_LOGIT)
        self.prior_logits = np.diff(log_shares) if self._is_binary else log_shares
        # A regression's classes share one value, which keeps the sum of their weights at 0.
        variances = (shares * (1 - shares)).mean(1, keepdims=True)
        self.curvatures = np.broadcast_to(
            variances * self._is_used.mean(0), self.prior_logits.shape
        )

    def with_gradient(self, logits: FloatArray) -> tuple[float, FloatArray]:
        """Return the summed loss of logits (n, regressions, outputs), and its gradient."""
        if self._is_binary:
            losses = np.logaddexp(0, logits) - self._is_true * logits
            probabilities = scipy.special.expit(logits)
        else:
            seen_logits = np.where(self._is_seen, logits, np.finfo(np.float32).min)
            log_probabilities = scipy.special.log_softmax(seen_logits, axis=2)
            losses = -log_probabilities * self._is_true
            probabilities = np.exp(log_probabilities)
        gradient = (probabilities - self._is_true) * self._is_used
        return float((losses * self._is_used).sum()), gradient


def _fit_together(
    features: FloatArray, labels: IntArray, num_classes: int, penalty: float
) -> list[LinearModel]:
    """Return a regression for each column of the labels (n, regressions), by L-BFGS."""
    cross_entropy = _CrossEntropy(labels, num_classes)
    shape = cross_entropy.prior_logits.shape
    curvatures = cross_entropy.curvatures.ravel()
    precondition = _preconditioner(features, curvatures, penalty)
    bias_scales = (len(features) * curvatures + 1) ** -0.5

    def to_model(parameters: FloatArray) -> LinearModel:
        rows = parameters.reshape(len(curvatures), -1)
        biases = cross_entropy.prior_logits.ravel() + bias_scales * rows[:, 0]
        return LinearModel(precondition(rows[:, 1:]), biases)

    def loss_and_gradient(parameters: FloatArray) -> tuple[float, FloatArray]:
        model = to_model(parameters)
        loss, errors = cross_entropy.with_gradient(model.apply(features).reshape(-1, *shape))
        errors = errors.reshape(len(features), -1)
        by_weights = errors.astype(features.dtype).T @ features + penalty * model.weights
        gradient = np.column_stack([bias_scales * errors.sum(0), precondition(by_weights)])
        return loss + penalty / 2 * np.square(model.weights, dtype=float).sum(), gradient.ravel()

    best = scipy.optimize.minimize(
        loss_and_gradient,
        np.zeros(len(curvatures) * (1 + features.shape[1])),
        jac=True,
        method="L-BFGS-B",
        options={"maxiter": _MAX_ITERATIONS, "gtol": _TOLERANCE},
    )
    weights, biases = to_model(best.x)
    return list(map(LinearModel, weights.reshape(*shape, -1), biases.reshape(shape)))


def _preconditioner(
    features: FloatArray, curvatures: FloatArray, penalty: float
) -> Callable[[FloatArray], FloatArray]:
    """Return a map of weights (outputs, features): about the Hessian's inverse square root.

    Without it, correlated features need more iterations the more samples there are.

    Source: Frangella 2023, Randomized Nyström preconditioning (arXiv 2110.02820).
    """
    from sklearn.utils.extmath import randomized_svd

    num_axes = min(_NUM_PRINCIPAL_AXES, *features.shape)
    _, lengths, axes = randomized_svd(features, num_axes, n_iter=0, random_state=0)
    scales = ((curvatures[:, None] * lengths**2 + penalty) ** -0.5).astype(axes.dtype)
    other_scales = scales[:, -1:]

    def precondition(weights: FloatArray) -> FloatArray:
        weights = weights.astype(axes.dtype)
        scaled: FloatArray = ((scales - other_scales) * (weights @ axes.T)) @ axes
        scaled += other_scales * weights
        return scaled

    return precondition


def _fit_platt_scaling(
    logits: FloatArray, labels: IntArray, num_classes: int
) -> tuple[FloatArray, FloatArray]:
    """Return the slopes (models,) and offsets (outputs,) that fit logits (n, outputs, models).

    Source: Platt 1999, Probabilistic outputs for support vector machines. Its soft targets keep a
    few separable samples from giving certainty. Logits that are nan don't count.
    """
    _, num_outputs, num_models = logits.shape
    equal_shares = np.full(num_models, 1 / num_models)
    is_predicted = np.isfinite(logits[:, 0, 0])
    logits, labels = logits[is_predicted], labels[is_predicted]
    if len(np.unique(labels)) < 2:
        return equal_shares, np.zeros(num_outputs)
    smoothing = 1 / (np.bincount(labels)[labels, None] + 2)
    is_true = labels[:, None] == np.arange(num_classes)
    target = np.where(is_true, 1 - smoothing, smoothing / (num_classes - 1))

    def cross_entropy(parameters: FloatArray) -> float:
        slopes, offsets = np.split(parameters, [num_models])
        scaled = logits @ slopes + offsets
        if num_classes == 2:
            scaled = np.hstack([np.zeros_like(scaled), scaled])
        prior = ((slopes[0] / slopes.sum() - equal_shares[0]) / _SHARE_STD) ** 2 / 2
        return float(prior - (target * scipy.special.log_softmax(scaled, axis=1)).sum())

    start = np.append(equal_shares, np.zeros(num_outputs))
    limits = np.divide(_SLOPE_LIMITS, num_models)
    bounds = [limits] * num_models + [(-np.inf, np.inf)] * num_outputs
    best = scipy.optimize.minimize(cross_entropy, start, bounds=bounds).x
    return best[:num_models], best[num_models:]
