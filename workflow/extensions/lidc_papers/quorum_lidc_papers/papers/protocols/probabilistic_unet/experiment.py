"""The runs of `probabilistic_unet`, and their scores on the test set."""

from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pandas as pd
from scipy.optimize import linear_sum_assignment

from quorum.core.arrays import BoolArray
from quorum.core.logs import LOG, progress
from quorum.metrics.bootstrap import Bootstrap
from quorum.metrics.energy_distance import energy_distance, iou_distances
from quorum.results.papers.measuring import Measurement, Measurements
from quorum.results.papers.resuming import checkpoint_key, train_or_resume
from quorum_lidc_papers.papers.protocols.probabilistic_unet.crops import ReleasedCrops, read_crops
from quorum_lidc_papers.papers.protocols.probabilistic_unet.settings import (
    RELEASED_PX,
    UNetSettings,
)
from quorum_lidc_papers.papers.protocols.probabilistic_unet.training import UNetTraining


def train_and_score(protocol: UNetSettings, files: Path, checkpoints: Path) -> Measurements:
    """Train the network with each seed, and return its test scores and the parts' sizes.

    `files` is the folder of the tar archives, and `checkpoints` that of the runs' checkpoints.
    """
    parts = {part: read_crops(files / f"{part}.tar") for part in ("train", "val", "test")}
    measurements = {}
    for part, crops in parts.items():
        measurements[f"{part}.images"] = Measurement(len(crops.images))
        measurements[f"{part}.patients"] = Measurement(len(set(crops.patients)))
        LOG.info("%s: %d images of %d patients", part, len(crops.images), len(set(crops.patients)))

    test = center_crop(parts["test"], protocol.crop_px)
    rows: list[dict[str, float]] = []
    for seed in protocol.seeds:
        training = UNetTraining(protocol, seed, parts["train"])
        key = checkpoint_key(protocol, f"seed {seed}")
        train_or_resume(training, training.num_rounds, root=checkpoints, key=key)
        rows += _score_images(training, test, np.random.default_rng(seed))

    patient_of_row = test.patients * len(protocol.seeds)
    for name, scores in pd.DataFrame(rows).items():
        estimate = Bootstrap().mean(scores, patient_of_row)
        measurements[str(name)] = Measurement.from_bootstrap(estimate, "patients")
    return measurements


def center_crop(crops: ReleasedCrops, crop_px: int) -> ReleasedCrops:
    """Return the central square of each image and mask, with this side."""
    margin_px = (RELEASED_PX - crop_px) // 2
    middle = slice(margin_px, margin_px + crop_px)
    return ReleasedCrops(
        crops.images[:, middle, middle], crops.masks[..., middle, middle], crops.patients
    )


def matched_iou(samples: BoolArray, readers: BoolArray) -> float:
    """Return the mean IoU of the best one-to-one matching of sampled masks with readers' masks.

    The readers' masks are repeated until there are as many. Two empty masks have an IoU of 1.

    Source: the Hungarian-matched IoU of Kohl 2019, arXiv 1905.13077.

    Args:
        samples: (samples, pixels); their number is a multiple of the readers'.
        readers: (readers, pixels).
    """
    samples_per_reader = len(samples) // len(readers)
    distances = np.tile(iou_distances(samples, readers), samples_per_reader)
    matched_samples, matched_readers = linear_sum_assignment(distances)
    return float(1 - distances[matched_samples, matched_readers].mean())


def _score_images(
    training: UNetTraining, test: ReleasedCrops, generator: np.random.Generator
) -> Iterator[dict[str, float]]:
    """Yield each test image's scores by their measurements' names, such as `empty.matched_iou`.

    Three predictions are scored against the readers' masks: the network's `sampled` masks, and as
    baselines a `single` one of them repeated, and `empty` masks.
    """
    for number in progress(range(len(test.images)), "test images"):
        sampled = training.sample_masks(test.images[number], generator)
        samples = sampled.reshape(len(sampled), -1)
        readers = test.masks[number].reshape(len(test.masks[number]), -1)
        predictions = {
            "sampled": samples,
            "single": np.broadcast_to(samples[0], samples.shape),
            "empty": np.zeros_like(samples),
        }
        scores = {}
        for name, masks in predictions.items():
            distance = energy_distance(masks, readers)
            scores[f"{name}.ged_squared"] = distance.ged_squared
            scores[f"{name}.ged_squared_distinct"] = distance.ged_squared_distinct
            scores[f"{name}.matched_iou"] = matched_iou(masks, readers)
        yield scores
