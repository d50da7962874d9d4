"""Whole images: where crops are taken, and a threshold for each structure."""

import numpy as np
import pytest
import torch
from model_factory import make_images, tiny_run_spec

from quorum.data.samples.shards import open_shards
from quorum.learning.tasks.segmentation.calibration import calibrate_whole_images
from quorum.learning.tasks.segmentation.whole_images import oversample_foreground
from quorum.learning.training.batches import plain_draw
from quorum.learning.training.store import load_store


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
    calibration = calibrate_whole_images(see_liver_and_tumour, store, run, [0.3, 0.5])
    assert len(calibration.thresholds) == 2
    assert calibration.validation_dice > 0.9


def test_a_third_of_the_crops_lies_on_the_foreground(store):
    crop_vox = np.array([4, 8, 8])
    draw = plain_draw(sample=[0] * 6, start=[[0, 0, 0]] * 6)
    oversample_foreground(draw, store, crop_vox, np.random.default_rng([0]))
    is_moved = (draw.start > 0).any(1)
    assert is_moved.tolist() == [True, True, False, False, False, False]
    for start in draw.start[:2].numpy():
        assert store.readers[0, :, *map(slice, start, start + crop_vox)].any()
