"""Find the linear detector of a lesion among images' patches, from the images' labels alone.

This is multiple-instance learning in closed form. The first guess is the direction in which the
patches of diseased images vary more than those of healthy ones. Then, in turns, each image's
highest-scoring patches are taken for its lesion, and the detector becomes their linear
discriminant. Gradient descent on a pooled logit often ended at the images' corners instead.

A *detector* is a vector (feature,) whose scores have a standard deviation of 1, or else all zeros.
The constants were chosen on the training images of BUSI and LGG.

Source: the first guess is a common spatial pattern (Koles 1990); the turns are as in the
multiple-instance spectral matched filter (Zare 2018, arXiv 1606.06354).
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Self

import numpy as np
import scipy  # loads its parts on first use

from quorum.core.arrays import BoolArray, FloatArray, IntArray

# ASSUME: a lesion's patches have at least this share of their image's highest score.
_LESION_SHARE_OF_PEAK = 0.6
_NUM_TURNS = 4
# These multiples of the mean variance are added to the covariance, and to a regression's.
_FIRST_GUESS_SHRINKAGE = 3.0
_DISCRIMINANT_SHRINKAGE = 0.5
_REGRESSION_SHRINKAGE = 3.0
_MAX_COVARIANCE_PATCHES = 30_000
_MAX_GUESSED_CLASSES = 4
_TINY = 1e-12


@dataclass(frozen=True, eq=False)
class Bags:
    """The patches of some images, which may differ in their number."""

    patches: FloatArray
    """(patch, feature), image after image. Each image's mean is about 0."""
    sizes: IntArray
    """Each image's number of patches."""

    @classmethod
    def of(cls, images: Sequence[FloatArray]) -> Self:
        """Return the bags of each image's patches (patch, feature)."""
        return cls(np.concatenate(images), np.array([len(image) for image in images]))

    def select(self, is_kept: BoolArray) -> Bags:
        """Return some of the images."""
        return Bags(self.patches[is_kept.repeat(self.sizes)], self.sizes[is_kept])

    @cached_property
    def covariance(self) -> FloatArray:
        """The patches' covariance (feature, feature), estimated from some of them."""
        order = np.random.default_rng(0).permutation(len(self.patches))
        some = self.patches[order[:_MAX_COVARIANCE_PATCHES]]
        covariance: FloatArray = some.T @ some / len(some)
        return covariance

    def peaks(self, scores: FloatArray) -> FloatArray:
        """Return each image's highest of the scores (patch,)."""
        return np.maximum.reduceat(scores, self._starts[:-1])

    def lesion_means(self, detector: FloatArray) -> FloatArray:
        """Return the mean (image, feature) of each image's highest-scoring patches."""
        scores = self.patches @ detector
        peaks = self.peaks(scores).repeat(self.sizes)
        return self._means(scores >= np.minimum(_LESION_SHARE_OF_PEAK * peaks, peaks))

    def attended_means(self, detector: FloatArray) -> FloatArray:
        """Return each image's mean (image, feature), weighted as in `LesionHead`."""
        scores = self.patches @ detector
        return self._means(np.exp(scores - self.peaks(scores).repeat(self.sizes)))

    @cached_property
    def _starts(self) -> IntArray:
        return np.append(0, self.sizes.cumsum())

    def _means(self, weights: FloatArray | BoolArray) -> FloatArray:
        entries = (weights.astype(self.patches.dtype), np.arange(len(weights)), self._starts)
        by_image = scipy.sparse.csr_array(entries, copy=True)
        by_image.eliminate_zeros()
        means: FloatArray = by_image @ self.patches / by_image.sum(1)[:, None]
        return means


def fit_detector(bags: Bags, labels: IntArray, is_healthy: BoolArray) -> FloatArray:
    """Return one detector for the lesions of all diseases.

    Args:
        bags: The training images.
        labels: Each one's class (image,); negative for an image that isn't used.
        is_healthy: Whether a class has no lesion, (class,). If none is healthy, every image is
            taken to have a lesion.
    """
    classes, counts = np.unique(labels[labels >= 0], return_counts=True)
    diseases = classes[~is_healthy[classes]]
    if len(classes) < 2 or not len(diseases):
        return np.zeros(bags.patches.shape[1], np.float32)
    if len(diseases) == len(classes):
        largest = classes[np.argsort(-counts)[:_MAX_GUESSED_CLASSES]]
        return _fit_without_healthy(bags.select(labels >= 0), labels[labels >= 0], largest)
    healthy = bags.select((labels >= 0) & is_healthy[labels])
    # One by one, since a single first guess would miss a disease that looks unlike the others.
    total = sum(_fit_against(bags.select(labels == disease), healthy) for disease in diseases)
    return _standardised(np.asarray(total), bags.covariance)


def _fit_against(diseased: Bags, healthy: Bags) -> FloatArray:
    """Return the detector of what diseased images have, and healthy ones lack."""
    covariance = (diseased.covariance + healthy.covariance) / 2
    detector = _first_guess(diseased.covariance - healthy.covariance, covariance)
    # A lesion is the smaller part of its image, so its scores are the distribution's long tail.
    detector *= math.copysign(1, np.mean((diseased.patches @ detector) ** 3))
    precision = np.linalg.inv(_shrunk(covariance, _DISCRIMINANT_SHRINKAGE))
    for _ in range(_NUM_TURNS):
        lesion, lookalike = (bags.lesion_means(detector).mean(0) for bags in (diseased, healthy))
        detector = precision @ (lesion - lookalike)
    return _standardised(detector, covariance)


def _fit_without_healthy(bags: Bags, labels: IntArray, guessed_classes: IntArray) -> FloatArray:
    """Return the detector, among several, whose patches tell the classes apart best."""
    precision = np.linalg.inv(_shrunk(bags.covariance, _DISCRIMINANT_SHRINKAGE))
    detectors = []
    for label in guessed_classes:
        own = bags.select(labels == label).covariance
        guess = _first_guess(own - bags.covariance, bags.covariance)
        for detector in (guess, -guess):
            refined = detector
            for _ in range(_NUM_TURNS):
                refined = precision @ bags.lesion_means(refined).mean(0)
            detectors.append(refined)
    best = min(detectors, key=lambda each: _leave_one_out_error(bags.lesion_means(each), labels))
    return _standardised(best, bags.covariance)


def _first_guess(difference: FloatArray, covariance: FloatArray) -> FloatArray:
    """Return the direction in which a difference of covariances is relatively largest."""
    last = len(covariance) - 1
    shrunk = _shrunk(covariance, _FIRST_GUESS_SHRINKAGE)
    _, directions = scipy.linalg.eigh(difference, shrunk, subset_by_index=(last, last))
    direction: FloatArray = directions[:, 0]
    return direction


def _leave_one_out_error(features: FloatArray, labels: IntArray) -> float:
    """Return the squared error of a ridge regression from features (n, feature) to the classes."""
    features = features - features.mean(0)
    is_class = labels[:, None] == np.unique(labels)
    target = is_class - is_class.mean(0)
    solved = features @ np.linalg.inv(_shrunk(features.T @ features, _REGRESSION_SHRINKAGE))
    leverages = (solved * features).sum(1, keepdims=True)
    residuals = target - solved @ (features.T @ target)
    return float(np.square(residuals / (1 - leverages)).sum())


def _shrunk(covariance: FloatArray, shrinkage: float) -> FloatArray:
    added = shrinkage * float(covariance.diagonal().mean()) + _TINY
    return covariance + added * np.eye(len(covariance), dtype=covariance.dtype)


def _standardised(direction: FloatArray, covariance: FloatArray) -> FloatArray:
    variance = float(direction @ covariance @ direction)
    return direction / math.sqrt(max(variance, _TINY))
