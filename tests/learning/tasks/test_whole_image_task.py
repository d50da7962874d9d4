"""Whole images: where crops are taken, and a threshold for each structure."""

import numpy as np
import pytest
import torch
from model_factory import make_images, tiny_run_spec

from quorum.data.samples.grid import LOCATIONS_PER_STRUCTURE
from quorum.data.samples.shards import open_shards
from quorum.learning.tasks.segmentation.calibration import calibrate_whole_images
from quorum.learning.tasks.segmentation.whole_images import oversample_foreground
from quorum.learning.training.batches import fixed_spec
from quorum.learning.training.store import MemoryStore, load_store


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


@pytest.mark.parametrize("activation", ["sigmoid", "softmax"])
def test_a_structure_that_the_model_misses_is_recorded(store, activation):
    def see_only_the_liver(inputs):
        liver = see_liver_and_tumour(inputs)[:, :1]
        return torch.cat([liver, torch.full_like(liver, -50)], 1)

    run = tiny_run_spec(
        crop_vox=[8, 16, 16],
        intensity_window=[0.0, 255.0],
        target="majority",
        activation=activation,
    )
    run = run.replace(structures=("liver", "tumour"))
    assert calibrate_whole_images(see_only_the_liver, store, run).poorly_segmented == ("tumour",)


def test_at_least_a_third_of_the_crops_lies_on_the_foreground_and_others_stay_random(store):
    crop_vox = np.array([4, 8, 8])
    spec = fixed_spec(sample=[0] * 60, start=[[-1, -1, -1]] * 60)
    oversample_foreground(spec, store, crop_vox, np.random.default_rng([0]))
    moved = spec.start[(spec.start >= 0).all(1)].numpy()
    assert 20 < len(moved) < 40, "two structures get more crops than one"
    for start in moved:
        assert store.readers[0, :, *map(slice, start, start + crop_vox)].any()


def test_a_rare_structure_is_preferred_in_the_sample_that_has_it():
    locations = torch.full((10, 2, LOCATIONS_PER_STRUCTURE, 6), torch.nan)
    locations[:, 0] = 10
    locations[0, 1] = 50
    store = MemoryStore(list("abcdefghij"), {}, {"places": locations.flatten(1, 2)}, (60, 60, 60))
    spec = fixed_spec(sample=[0] * 400, start=[[0, 0, 0]] * 400)
    oversample_foreground(spec, store, (1, 1, 1), np.random.default_rng(0))
    assert (spec.start == 50).sum() > 5 * (spec.start == 10).sum() > 0
