"""Touching objects go from a folder through a shard and a training step, and stay apart."""

import numpy as np
import pytest
from few_cases import study_of, train_on_all
from labelled_folders import save_pairs

from quorum.data.samples.shards import open_shards
from quorum.images.lesions import label_components
from quorum.results.new_images.predictors import load_predictor

ONE_STEP = {"max_steps": 1, "batch_size": 2, "schedule": {"warmup_steps": 0}}


def numbers_of(depth):
    """Return two objects that touch, and one of a single voxel."""
    numbers = np.zeros((depth, 24, 32), np.uint8)
    numbers[:6, 2:14, 2:12] = 1
    numbers[:6, 2:14, 12:26] = 2
    numbers[0, 20, 20] = 3
    return numbers


def save_instances(root, numbers):
    def noise(case):
        return np.random.default_rng(case).integers(0, 256, numbers.shape, np.uint8)

    save_pairs(root, [numbers] * 2, noise)
    (root / "quorum.yaml").write_text("instances: true")


@pytest.mark.parametrize("depth", [1, 8])
@pytest.mark.parametrize("save_folder", [save_instances])
def test_each_object_has_a_core_of_its_own_and_comes_back(tmp_path, save_folder, depth):
    numbers = numbers_of(depth)
    save_folder(tmp_path / "data", numbers)
    train_on_all(study_of(tmp_path / "data", train_model=ONE_STEP), tmp_path / "results")

    samples = open_shards(tmp_path / "results/shard00.h5")
    assert label_components(samples.label_map(0).values == 2).max() == 3
    (objects,) = samples.native_masks(0).instances.values()
    for number, each in enumerate(objects, start=1):
        assert np.array_equal(each.mask.to_array(), numbers == number)
    predictor = load_predictor(tmp_path / "results/train_model/unet")
    predictor.predict(tmp_path / "data/images/c0.nii.gz")
