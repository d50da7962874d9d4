"""Score probability maps of polyps as PraNet's code does (DengPingFan/PraNet, eval/main.m)."""

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np

from quorum.core.arrays import Array, BoolArray, IntArray
from quorum.core.errors import InputError
from quorum.core.logs import progress
from quorum.metrics.bootstrap import Bootstrap
from quorum.metrics.overlap import dice, dice_of_counts
from quorum.results.new_images.predictors import load_predictor
from quorum.results.papers.measuring import NOT_MEASURED, Measurement, Measurements
from quorum_network_zoo.papers.protocols.polyp_study.bundle import (
    TEST_SETS,
    files_by_name,
    list_frames,
    read_grey,
)

_NUM_LEVELS = 256


class PolypScores(NamedTuple):
    """One image's scores."""

    mean_dice: float
    """The papers' measure: the mean Dice over 256 thresholds, of the map stretched to 0 to 1."""
    mean_iou: float
    """The same for the IoU."""
    dice: float
    """The Dice at a probability of 0.5, without stretching or post-processing."""
    mask_dice: float
    """The Dice of the mask that `quorum predict` writes; for a stored map, the same as `dice`."""


def score_image(probability: Array, mask: BoolArray, reference: BoolArray) -> PolypScores:
    """Return the scores of a probability map from 0 to 1 and of its mask; all three are (y, x).

    The papers' measure flatters a faint map, since stretching gives every image a polyp. It also
    stays below 1 for a perfect one, since its lowest threshold marks the whole image.
    """
    span = np.ptp(probability)
    stretched = (probability - probability.min()) / (span or 1)
    levels = np.rint(stretched * (_NUM_LEVELS - 1)).astype(int)
    num_shared = _count_from_each_level(levels[reference])
    num_total = _count_from_each_level(levels.ravel()) + reference.sum()
    dices = dice_of_counts(num_shared, num_total, if_empty=0)
    return PolypScores(
        mean_dice=float(dices.mean()),
        mean_iou=float(np.mean(dices / (2 - dices))),
        dice=dice(probability >= 0.5, reference, if_empty=0),
        mask_dice=dice(mask, reference, if_empty=0),
    )


def score_model(name: str, model: Path, bundle: Path) -> Measurements:
    """Apply a trained model to the bundle's test sets, and return its mean scores on each."""
    predictor = load_predictor(model)
    without_postprocessing = predictor.with_options(keep_all=True)
    measurements: Measurements = {}
    for test_set in TEST_SETS:
        scores = []
        for frame in progress(list_frames(bundle, test_set), f"{name} on {test_set}"):
            (probability,) = without_postprocessing.predict(frame.image).probabilities
            mask = predictor.predict(frame.image, probabilities=False).labels > 0
            reference = frame.read_mask()
            _require_same_size(frame.image, probability, reference)
            scores.append(score_image(probability, mask, reference))
        measurements |= _summarize(f"{name}/{test_set}", scores)
    return measurements


def score_maps(name: str, folder: Path, bundle: Path) -> Measurements:
    """Return the mean scores of a method's 8-bit maps, which are in a subfolder per test set.

    As in PraNet's code, a frame without a map doesn't count. `<name>/<test set>/images` says how
    many do.
    """
    measurements: Measurements = {}
    for test_set in TEST_SETS:
        maps = files_by_name(folder / test_set)
        scores = []
        for frame in list_frames(bundle, test_set):
            if frame.name in maps:
                probability = read_grey(maps[frame.name]) / (_NUM_LEVELS - 1)
                reference = frame.read_mask()
                _require_same_size(maps[frame.name], probability, reference)
                scores.append(score_image(probability, probability >= 0.5, reference))
        measurements |= _summarize(f"{name}/{test_set}", scores)
    return measurements


def _count_from_each_level(levels: IntArray) -> IntArray:
    """Return how many of some pixels have at least the level 0, 1, ..., 255."""
    counts: IntArray = np.bincount(levels, minlength=_NUM_LEVELS)[::-1].cumsum()[::-1]
    return counts


def _summarize(prefix: str, scores: Sequence[PolypScores]) -> Measurements:
    if not scores:
        return {f"{prefix}/{key}": NOT_MEASURED for key in ("images", *PolypScores._fields)}
    measurements = {f"{prefix}/images": Measurement(len(scores))}
    for key, values in zip(PolypScores._fields, np.transpose(scores), strict=True):
        estimate = Bootstrap().mean(values, np.arange(len(values)))
        measurements[f"{prefix}/{key}"] = Measurement.from_bootstrap(estimate, "images")
    return measurements


def _require_same_size(path: Path, probability: Array, reference: BoolArray) -> None:
    if probability.shape != reference.shape:
        raise InputError(
            f"{path} has {probability.shape} pixels, but its mask has {reference.shape}",
            "an image and a mask of the same size",
            "unpack the archive of PraNet's polyp test sets again, and don't resize its files",
        )
