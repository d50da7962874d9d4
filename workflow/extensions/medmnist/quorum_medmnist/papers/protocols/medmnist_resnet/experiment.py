"""The runs of `medmnist_resnet`, and their scores on the test set."""

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np

from quorum.core.arrays import BoolArray, FloatArray
from quorum.core.logs import LOG
from quorum.metrics.bootstrap import Bootstrap, Estimate
from quorum.metrics.classification import weighted_auc
from quorum.results.papers.measuring import Measurement, Measurements
from quorum.results.papers.resuming import checkpoint_key, train_or_resume
from quorum_medmnist.datasets.medmnist.files import LabelledImages, read_part
from quorum_medmnist.datasets.medmnist.sets import PARTS, SETS, Part
from quorum_medmnist.papers.protocols.medmnist_resnet.settings import ResNetSettings, ResNetVariant
from quorum_medmnist.papers.protocols.medmnist_resnet.training import ResNetTraining

_THRESHOLD = 0.5


class RunPredictions(NamedTuple):
    """One run's probabilities of class 1, each (test images,)."""

    best_epoch: FloatArray
    last_epoch: FloatArray


def train_and_score(protocol: ResNetSettings, files: Path, checkpoints: Path) -> Measurements:
    """Train each network with each seed, and return their test scores and the baselines'.

    `files` is the folder of the set's file, and `checkpoints` that of the runs' checkpoints.
    """
    entry = SETS[protocol.set]
    parts = {part: read_part(files / entry.file_name, entry, part) for part in PARTS}
    is_positive = parts["test"].labels[:, 0] == 1

    measurements = score_baselines(parts["train"], parts["test"])
    for variant in protocol.networks:
        runs = [_run(protocol, variant, seed, parts, checkpoints) for seed in protocol.seeds]
        for name, measurement in summarize_runs(runs, is_positive).items():
            measurements[f"{variant.label}.{name}"] = measurement
    return measurements


def score_baselines(train: LabelledImages, test: LabelledImages) -> Measurements:
    """Return `larger_class.accuracy` and `middle_brightness.auc`, which need no network.

    The first always predicts the class that is more frequent in training. The second ranks the
    test images by their mean brightness in the middle half of each axis.
    """
    is_positive = test.labels[:, 0] == 1
    larger_class = np.bincount(train.labels[:, 0]).argmax()
    constant_predictions = np.full(len(is_positive), float(larger_class))

    middle_half = [slice(size // 4, size - size // 4) for size in test.images.shape[2:]]
    brightness = test.images[:, :, *middle_half].mean(axis=(1, 2, 3, 4))
    accuracies = _resampled_scores(constant_predictions, is_positive)["accuracy"]
    aucs = _resampled_scores(brightness, is_positive)["auc"]
    return {
        "larger_class.accuracy": _as_measurement(accuracies),
        "middle_brightness.auc": _as_measurement(aucs),
    }


def summarize_runs(runs: Sequence[RunPredictions], is_positive: BoolArray) -> Measurements:
    """Return one network's test AUC and accuracy, from its runs with different seeds.

    `best_epoch` and `last_epoch` are means over the runs. `best_run` is the run whose best epoch
    has the highest test score. `is_positive` (images,) says which test images are of class 1.
    """
    at_best = [_resampled_scores(run.best_epoch, is_positive) for run in runs]
    at_last = [_resampled_scores(run.last_epoch, is_positive) for run in runs]
    measurements = {}
    for metric in ("auc", "accuracy"):
        # Both are (runs, 1 + resamples); column 0 is the score on the test set as it is.
        best_scores = np.stack([scores[metric] for scores in at_best])
        last_scores = np.stack([scores[metric] for scores in at_last])
        best_run = best_scores[:, 0].argmax()
        measurements[f"best_epoch.{metric}"] = _as_measurement(best_scores.mean(axis=0))
        measurements[f"last_epoch.{metric}"] = _as_measurement(last_scores.mean(axis=0))
        measurements[f"best_run.{metric}"] = _as_measurement(best_scores[best_run])
    return measurements


def _run(
    protocol: ResNetSettings,
    variant: ResNetVariant,
    seed: int,
    parts: dict[Part, LabelledImages],
    checkpoints: Path,
) -> RunPredictions:
    """Train one network, and return its predictions for the test images, unseen until then."""
    name = f"{variant.label}, seed {seed}"
    LOG.info("training %s", name)
    training = ResNetTraining(
        protocol, variant, seed, train=parts["train"], validation=parts["val"]
    )
    key = checkpoint_key(protocol, name)
    train_or_resume(training, protocol.num_epochs, root=checkpoints, key=key)
    LOG.info("the best epoch is %d", np.argmax(training.validation_aucs) + 1)
    return RunPredictions(
        best_epoch=training.predict(training.best_network, parts["test"].images),
        last_epoch=training.predict(training.network, parts["test"].images),
    )


def _resampled_scores(probabilities: FloatArray, is_positive: BoolArray) -> dict[str, FloatArray]:
    """Return `auc` and `accuracy`, each (1 + resamples,): of all images, then of each resample.

    Both arguments are (images,).
    """
    # The files don't say which images are of one patient, so each counts as its own patient.
    weights = Bootstrap().weights(np.arange(len(is_positive)))
    is_correct = (probabilities > _THRESHOLD) == is_positive
    return {
        "auc": weighted_auc(probabilities, is_positive, weights),
        "accuracy": weights @ is_correct / weights.sum(axis=1),
    }


def _as_measurement(resampled_scores: FloatArray) -> Measurement:
    """Return a score with its interval, from the score and its resamples: (1 + resamples,)."""
    return Measurement.from_bootstrap(Estimate.from_resamples(resampled_scores), "test images")
