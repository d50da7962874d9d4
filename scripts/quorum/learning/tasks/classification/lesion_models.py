"""Fit a probe's `LesionHead` to the stored patches, with predictions from a cross-validation."""

from collections.abc import Sequence
from typing import NamedTuple, Self

import numpy as np

from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray
from quorum.learning.tasks.classification.feature_files import FeatureFile
from quorum.learning.tasks.classification.lesion_detectors import Bags, fit_detector
from quorum.learning.tasks.classification.linear_models import (
    UNKNOWN,
    LinearModel,
    Standardisation,
    fit_logistic,
)

# ASSUME: both were chosen by cross-validation in the training sets of BUSI and LGG.
_NUM_COMPONENTS = 256
_PENALTY = 10
# The head learns from images with at most about this many patches, which take 0.3 GB.
_MAX_PATCHES = 300_000
_MAX_PROJECTION_IMAGES = 200
_MIN_VARIANCE_SHARE = 1e-6
_TINY = 1e-12


class LesionModel(NamedTuple):
    """The numbers of a `LesionHead`, with a row for each output."""

    detectors: FloatArray
    """(outputs, features)."""
    typical_peaks: FloatArray
    """(outputs,)."""
    classifier: LinearModel

    @classmethod
    def join(cls, models: Sequence[Self]) -> Self:
        """Return a model with the outputs of several."""
        detectors, peaks, classifiers = zip(*models, strict=True)
        return cls(np.concatenate(detectors), np.concatenate(peaks), LinearModel.join(classifiers))

    def logits(self, patches: FloatArray) -> FloatArray:
        """Return the logits (outputs,) of one image's patches (patch, features)."""
        scores = patches @ self.detectors.T
        attention = np.exp(scores - scores.max(0))
        logits: FloatArray = np.average(self.classifier.apply(patches), 0, attention)
        return logits

    def before(self, projection: FloatArray) -> Self:
        """Return the model of the features that a projection (features, components) takes."""
        weights, biases = self.classifier
        return self._replace(
            detectors=self.detectors @ projection.T,
            classifier=LinearModel(weights @ projection.T, biases),
        )


class LesionFit(NamedTuple):
    """The model of all samples, and how it did in a cross-validation."""

    model: LesionModel
    logits: FloatArray
    """Each sample's, from the other folds: (n, outputs)."""
    agreements: FloatArray
    """The median correlation of its detectors' scores with those of the folds: (outputs,)."""


def fit_lesion_model(
    file: FeatureFile, sample_ids: Array, labels: IntArray, folds: Array, is_healthy: BoolArray
) -> LesionFit:
    """Fit a model to all samples, and another one without each fold.

    Args:
        file: The patches.
        sample_ids: The training samples, (n,).
        labels: Their classes (n, findings), some of which may be `UNKNOWN`. Each finding gets its
            own detector. Classes that exclude each other are one finding.
        folds: Each sample's fold, (n,).
        is_healthy: Which of a finding's classes have no lesion, (class,).
    """
    first = file.patches(sample_ids[0])
    num_patches = int((first.slab_weights > 0).expand_as(first.field).sum())
    used = _varied_samples(labels, _MAX_PATCHES // num_patches)
    projection = _principal_axes(file, sample_ids[used[:_MAX_PROJECTION_IMAGES]])
    bags = Bags.of([file.patches(name).rows() @ projection for name in sample_ids[used]])

    def fit(is_used: BoolArray) -> LesionModel:
        findings = np.where(is_used[:, None], labels[used], UNKNOWN).T
        models = [_fit_finding(bags, finding, is_healthy) for finding in findings]
        return LesionModel.join(models)

    model = fit(np.ones(len(used), bool))
    without = {fold: fit(folds[used] != fold) for fold in np.unique(folds)}
    # Each detector's scores have a standard deviation of 1, so a covariance is a correlation.
    weighted = model.detectors @ bags.covariance
    correlations = [(weighted * other.detectors).sum(1) for other in without.values()]

    without = {fold: other.before(projection) for fold, other in without.items()}
    pairs = zip(sample_ids, folds, strict=True)
    logits = [without[fold].logits(file.patches(name).rows()) for name, fold in pairs]
    return LesionFit(model.before(projection), np.array(logits), np.median(correlations, axis=0))


def _varied_samples(labels: IntArray, count: int) -> IntArray:
    """Return some rows of the labels at random, taken from each finding's classes in turn."""
    shuffled = np.random.default_rng(0).permutation(len(labels))
    turns = np.full(len(labels), len(labels))
    for finding in labels.T:
        for label in np.unique(finding[finding != UNKNOWN]):
            members = shuffled[finding[shuffled] == label]
            turns[members] = np.minimum(turns[members], np.arange(len(members)))
    return np.argsort(turns, kind="stable")[:count]


def _principal_axes(file: FeatureFile, sample_ids: Array) -> FloatArray:
    """Return a projection (features, components) that takes the root of each variance."""
    all_patches = (file.patches(name).rows() for name in sample_ids)
    covariance = sum(patches.T @ patches / len(patches) for patches in all_patches)
    variances, axes = np.linalg.eigh(covariance)
    variances = variances.clip(min=_MIN_VARIANCE_SHARE * variances.max() + _TINY)
    projection: FloatArray = (axes / variances**0.25)[:, -_NUM_COMPONENTS:]
    return projection


def _fit_finding(bags: Bags, labels: IntArray, is_healthy: BoolArray) -> LesionModel:
    """Return the outputs of one finding, which share their detector."""
    detector = fit_detector(bags, labels, is_healthy)
    means = bags.attended_means(detector)
    standardisation = Standardisation.fit(means)
    z_scores = standardisation.apply(means).astype(np.float32)
    weights, biases = fit_logistic(z_scores, labels, len(is_healthy), _PENALTY)
    weights = weights / standardisation.spread
    peaks = bags.peaks(bags.patches @ detector)[(labels != UNKNOWN) & ~is_healthy[labels]]
    typical_peak = max(np.median(peaks), _TINY) if len(peaks) else 1.0
    return LesionModel(
        detectors=np.tile(detector, (len(biases), 1)),
        typical_peaks=np.full(len(biases), typical_peak),
        classifier=LinearModel(weights, biases - weights @ standardisation.mean),
    )
