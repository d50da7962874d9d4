"""Whole images: where crops are taken, and a threshold for each structure."""

from unittest import mock

import numpy as np
import pytest
import torch
from gpu_costs import counting_gpu_costs
from model_factory import history_of, make_images, tiny_run_spec
from simulated_gpu import simulated_gpu

from quorum.data.samples.grid import LOCATIONS_PER_STRUCTURE
from quorum.data.samples.shards import open_shards
from quorum.learning.tasks.segmentation import whole_images
from quorum.learning.tasks.segmentation.calibration import calibrate_whole_images
from quorum.learning.tasks.segmentation.task import WholeImageTask
from quorum.learning.tasks.segmentation.whole_images import oversample_foreground
from quorum.learning.training.batches import fixed_spec
from quorum.learning.training.model_files import load_model
from quorum.learning.training.store import MemoryStore, load_store
from quorum.learning.training.task import Monitor


def see_liver_and_tumour(inputs):
    """Return a logit for the liver, and one for the tumour, which is brighter."""
    brightness = inputs.mean(1, keepdim=True)
    return torch.cat([brightness + 0.1, brightness - 0.4], 1) * 50


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    """Five volumes with a liver and, except for the last, a tumour."""
    images = make_images(tmp_path_factory.mktemp("images"))
    return load_store(open_shards(images.shards), range(5), columns=("places",))


def test_each_structure_has_a_threshold_of_its_own(store):
    run = tiny_run_spec(crop_vox=[8, 16, 16], intensity_window=[0.0, 255.0])
    run = run.replace(structures=("liver", "tumour"))
    calibration = calibrate_whole_images(see_liver_and_tumour, store, run)
    assert len(calibration.thresholds) == 2
    assert calibration.validation_dice > 0.9
    assert not calibration.poorly_segmented


def test_validation_reads_only_its_counts_from_a_gpu_and_only_once_per_sample(tmp_path):
    run = tiny_run_spec(crop_vox=[8, 16, 16], intensity_window=[0.0, 255.0])
    run = run.replace(structures=("liver", "tumour"))
    samples = open_shards(make_images(tmp_path).shards)
    with simulated_gpu() as gpu:
        store = load_store(samples, range(2), columns=("places",), device=gpu)
        with counting_gpu_costs() as costs:
            dice = whole_images.validation_dice(see_liver_and_tumour, store, run, [0.3, 0.5, 0.7])
    assert dice[..., 1].min() > 0.8
    assert sum(wait.startswith("whole_images.py") for wait in costs.waits) == len(store)


@pytest.mark.parametrize("activation", ["sigmoid", "softmax"])
def test_a_structure_that_the_model_misses_is_recorded(store, activation):
    def see_only_the_liver(inputs):
        liver = see_liver_and_tumour(inputs)[:, :1]
        return torch.cat([liver, torch.full_like(liver, -50)], 1)

    run = tiny_run_spec(
        crop_vox=[8, 16, 16],
        intensity_window=[0.0, 255.0],
        target="consensus",
        activation=activation,
    )
    run = run.replace(structures=("liver", "tumour"))
    assert calibrate_whole_images(see_only_the_liver, store, run).poorly_segmented == ("tumour",)


@pytest.fixture
def train_and_count(tmp_path, monkeypatch):
    """A function that validates twice, and returns the calibration and the predicted batches."""
    volumes = make_images(tmp_path)
    counted = mock.Mock(wraps=whole_images.structure_probabilities)
    monkeypatch.setattr(whole_images, "structure_probabilities", counted)

    def train(name, **changes):
        settings = {"crop_vox": [8, 16, 16], "max_shift_vox": [0, 2, 2], "validate_every_steps": 2}
        experiment = volumes.write_experiment(
            max_steps=4, intensity_window=[0, 255], **settings, **changes
        )
        counted.reset_mock()
        model = load_model(volumes.train(experiment, tmp_path / name))
        return model.calibration, counted.call_count

    return train


@pytest.mark.parametrize("activation", ["sigmoid", "softmax"])
@pytest.mark.parametrize("best", ["max", "min"])
def test_the_best_validation_is_reused_for_the_same_calibration(
    train_and_count, monkeypatch, tmp_path, activation, best
):
    # In one of these modes, the best validation isn't the last.
    monkeypatch.setattr(WholeImageTask, "monitor", Monitor("dice", best))
    reused, num_with_reuse = train_and_count("reused", activation=activation)
    assert history_of(tmp_path / "reused")["validation_dice"].nunique() == 2

    # Like a run that resumes after its best validation.
    monkeypatch.setattr(WholeImageTask, "on_best_validation", lambda *_: None)
    repeated, num_without = train_and_count("repeated", activation=activation)
    assert reused == repeated
    assert num_with_reuse / num_without == 2 / 3


def test_weights_that_change_after_the_training_are_predicted_again(train_and_count, monkeypatch):
    _, num_unchanged = train_and_count("unchanged")
    finish = WholeImageTask.finish

    def prune_and_finish(task, network, *others):
        next(network.parameters()).zero_()
        return finish(task, network, *others)

    monkeypatch.setattr(WholeImageTask, "finish", prune_and_finish)
    _, num_changed = train_and_count("changed")
    assert num_unchanged / num_changed == 2 / 3


def test_at_least_a_third_of_the_crops_lies_on_the_foreground_and_others_stay_random(store):
    crop_vox = np.array([4, 8, 8])
    spec = fixed_spec(sample=[0] * 60, start=[[-1, -1, -1]] * 60)
    oversample_foreground(spec, store, crop_vox, np.random.default_rng([0]))
    moved = spec.start[(spec.start >= 0).all(1)].numpy()
    assert 20 < len(moved) < 40, "two structures get more crops than one"
    for start in moved:
        assert store.readers[0, :, *map(slice, start, start + crop_vox)].any()


def test_for_privacy_a_crop_is_moved_whatever_follows_it_in_the_batch(store):
    def starts(samples):
        spec = fixed_spec(sample=samples, start=[[-1, -1, -1]] * len(samples))
        whole_images.oversample_independently(spec, store, (4, 8, 8), np.random.default_rng(0))
        return spec.start

    alone = starts([0] * 90)
    assert 15 < (alone >= 0).all(1).sum() < 45
    assert starts([0] * 90 + [1] * 90)[:90].equal(alone)


def test_a_rare_structure_is_preferred_in_the_sample_that_has_it():
    locations = torch.full((10, 2, LOCATIONS_PER_STRUCTURE, 6), torch.nan)
    locations[:, 0] = 10
    locations[0, 1] = 50
    store = MemoryStore(list("abcdefghij"), {}, {"places": locations.flatten(1, 2)}, (60, 60, 60))
    spec = fixed_spec(sample=[0] * 400, start=[[0, 0, 0]] * 400)
    oversample_foreground(spec, store, (1, 1, 1), np.random.default_rng(0))
    assert (spec.start == 50).sum() > 5 * (spec.start == 10).sum() > 0
