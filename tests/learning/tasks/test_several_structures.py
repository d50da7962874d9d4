"""Whole images with several structures or readers: softmax, mirrored pairs, heads, validation."""

import re

import numpy as np
import pandas as pd
import pytest
import torch

from quorum.config.experiment import Experiment
from quorum.config.training import TrainingConfig
from quorum.data.samples.grid import FOREGROUND_LOCATIONS, foreground_locations
from quorum.data.samples.sample import Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import open_shards
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.images.legend import Legend
from quorum.learning.planning.fingerprint import extract_fingerprint
from quorum.learning.tasks.segmentation.whole_images import validation_starts
from quorum.learning.training.experiments import complete_experiment
from quorum.learning.training.fit import open_stores, train
from quorum.learning.training.runs import prepare_run
from quorum.results.prediction.predict import WholeImageSegmenter

SHAPE = (1, 32, 48)
NUM_CASES = 20
HELD_OUT = range(0, NUM_CASES, 5)


def discs(folder, columns, num_readers=1, shape=SHAPE):
    """Return samples with one disc per structure, each near its column. All discs look alike."""
    names = [f"disc{k}" for k in range(len(columns))]
    legend = Legend(readers=tuple(f"reader{k}" for k in range(num_readers)))
    y, x = np.mgrid[: shape[1], : shape[2]]
    path = folder / "shard.h5"
    with ShardWriter(
        path, spacing_mm=(1, 1, 1), structures=names, fields=(FOREGROUND_LOCATIONS,), legend=legend
    ) as writer:
        for case in range(NUM_CASES):
            rng = np.random.default_rng(case)
            centers = rng.uniform(-3, 3, (len(columns), 2)) + [(16, column) for column in columns]
            inside = np.stack([np.hypot(y - row, x - column)[None] < 5 for row, column in centers])
            masks = LabelMap.from_readers((inside * (2**num_readers - 1)).astype(np.uint8))
            image = (150 * inside.any(0) + rng.normal(0, 10, shape))[None].astype(np.int16)
            sample = Sample(
                f"p{case:02}",
                f"p{case:02}",
                image,
                masks=masks,
                num_readers=num_readers,
                geometry=Geometry.regular(shape, (1, 1, 1)),
                labels={"places": foreground_locations(masks)},
            )
            writer.add(sample)
    return open_shards(path)


def planned_run(samples, **changes):
    """Return the task and the data of a run whose settings the planner chose."""
    settings = TrainingConfig.parse({"budget": 1, "has_validation_fold": False} | changes, "test")
    fingerprint = extract_fingerprint(samples, range(NUM_CASES), window=(-50, 200))
    experiment = Experiment(name="unet", consensus="majority", settings=settings)
    parts = [f"fold{case % 5}" for case in range(NUM_CASES)]
    splits = pd.DataFrame({"patient_id": samples.patient_id, "part": parts, "site": None})
    planned = complete_experiment(experiment, fingerprint)
    return prepare_run(planned, samples, splits, fold=0, num_folds=5, seed=0)


def test_the_log_shows_each_structures_dice_while_it_is_learned(tmp_path, caplog):
    network = {"name": "compact_unet", "channels": [8, 16]}
    samples = discs(tmp_path, (11.5, 35.5))
    task, data = planned_run(samples, max_steps=20, batch_size=2, network=network)
    with caplog.at_level("INFO", "quorum"):
        train(task, data)
    line = r"step (\d+): Dice on the training batches: disc0 0\.\d\d, disc1 0\.\d\d"
    assert re.findall(line, caplog.text) == ["10", "20"]


@pytest.mark.integration
def test_a_mirrored_pair_is_learned_with_the_planned_augmentation(tmp_path):
    """With flips along x, each kidney would be the other half of the time, for a Dice of 0.3."""
    samples = discs(tmp_path, columns=(11.5, 35.5))
    task, data = planned_run(samples, max_steps=200, batch_size=4, speed={"precision": "fp32"})
    assert task.settings.activation == "softmax"
    model = train(task, data).model
    segmenter = WholeImageSegmenter([model], samples)
    for index in HELD_OUT:
        predicted = segmenter.segment(index).masks.to_readers() > 0
        truth = samples.readers(index) > 0
        dice = (
            2
            * (predicted & truth).sum((1, 2, 3))
            / (predicted.sum((1, 2, 3)) + truth.sum((1, 2, 3)))
        )
        assert dice.min() > 0.85


@pytest.mark.integration
@pytest.mark.parametrize("activation", ["softmax", "sigmoid"])
def test_a_coarse_head_learns_masks_that_are_not_shifted(tmp_path, activation):
    samples = discs(tmp_path, columns=(11.5, 35.5))
    network = {"name": "compact_unet", "channels": [8, 16, 16], "has_coarse_head": True}
    changes = {"network": network, "activation": activation, "flip_axes": [], "batch_size": 4}
    task, data = planned_run(samples, max_steps=300, speed={"precision": "fp32"}, **changes)
    segmenter = WholeImageSegmenter([train(task, data).model], samples)

    shifts_px = []
    for index in HELD_OUT:
        predicted = segmenter.segment(index).masks.masks()
        for mask, reference in zip(predicted, samples.label_map(index).masks(), strict=True):
            assert mask.dice(reference) > 0.85
            shifts_px.append(np.subtract(mask.center_vox, reference.center_vox))
    assert np.abs(np.mean(shifts_px, axis=0)).max() < 0.2


@pytest.mark.parametrize("num_readers", [2, 6])
def test_there_is_a_head_for_each_reader(tmp_path, num_readers):
    task, data = planned_run(discs(tmp_path, (24,), num_readers), target="per_reader", max_steps=1)
    model = train(task, data).model
    assert model.load_network()(torch.zeros(1, 1, *SHAPE)).shape[1] == num_readers


def test_the_validation_crops_show_every_structure(tmp_path):
    columns = range(20, 600, 50)
    task, data = planned_run(discs(tmp_path, columns, shape=(1, 32, 600)), crop_vox=[1, 32, 32])
    store = open_stores(task, data, is_streamed=False).validation
    starts_x = validation_starts(store, 0, (1, 32, 32))[:, 2]
    assert all(((starts_x < column) & (column < starts_x + 32)).any() for column in columns)


def test_fp16_scales_the_loss_and_learns_as_fp32_does(tmp_path):
    """On a CPU, in place of the T4 that needs it."""
    samples = discs(tmp_path, (24,))
    # A CPU is slow in fp16, so the network is small.
    small = {
        "network": {"name": "compact_unet", "channels": [8, 16]},
        "optimizer": {"learning_rate": 0.03},
    }
    losses = {}
    for precision in ("fp32", "fp16"):
        task, data = planned_run(
            samples, max_steps=12, batch_size=2, speed={"precision": precision}, **small
        )
        losses[precision] = [row["loss"] for row in train(task, data).history]
    assert losses["fp16"][0] == pytest.approx(losses["fp32"][0], rel=0.01)
    assert losses["fp16"][-1] < 0.8 * losses["fp16"][0]


def test_a_run_records_each_structures_sizes_and_whether_the_border_cuts_it_off(tmp_path):
    samples = discs(tmp_path, (1, 24))
    task, data = planned_run(samples)
    cut_off, whole = task.run.domain.structures.values()
    areas_px = [samples.label_map(index).mask(1).num_voxels for index in data.parts.train]
    assert whole.size_vox == (min(areas_px), max(areas_px))
    assert (cut_off.is_often_truncated, whole.is_often_truncated) == (True, False)
    assert not whole.is_3d
