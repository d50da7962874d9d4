"""The tests of heat maps, on maps that know the cause and a network that must learn it."""

from typing import NamedTuple

import numpy as np
import pandas as pd
import pytest
import torch
from network_factory import build
from scipy import ndimage

from quorum.metrics.overlap import box_iou
from quorum.results.prediction.explanations.files import TEST_SIGNS
from quorum.results.prediction.explanations.heat_maps import ClassMap, PooledLogit, explain_crop
from quorum.results.prediction.explanations.map_tests import measure_maps

SHAPE = (1, 48, 48)
SPOT_PX = 10


class Planted(NamedTuple):
    images: torch.Tensor
    labels: torch.Tensor
    causes: np.ndarray


def plant_spots(count, seed=0) -> Planted:
    """Return noisy images (count, 1, z, y, x), their labels, and masks of the labels' causes.

    Every image has a dark spot. The second half is positive: these also have a bright spot, which
    the masks (count, z, y, x) show.
    """
    generator = np.random.default_rng(seed)
    images = generator.normal(0, 0.2, (count, *SHAPE))
    causes = np.zeros(images.shape, bool)
    is_positive = np.arange(count) >= count / 2

    def random_spot():
        y, x = generator.integers(0, SHAPE[1] - SPOT_PX, 2)
        return np.s_[:, y : y + SPOT_PX, x : x + SPOT_PX]

    for row in range(count):
        causes[row][random_spot()] = is_positive[row]
        images[row][causes[row]] += 1.5
        images[row][random_spot()] -= 1.5
    labels = torch.from_numpy(is_positive).float()
    return Planted(torch.from_numpy(images[:, None]).float(), labels, causes)


def mean_gains(rows) -> pd.Series:
    """Return by how much each method is better than its control, by method and test."""
    table = pd.DataFrame(rows)
    table["gain"] = table["test"].map(TEST_SIGNS) * (table["value"] - table["control"])
    return table.groupby(["method", "test"])["gain"].mean()


def classifier_of(cause):
    """Return a classifier whose logit goes from -4 to 4 with the mean in the mask `cause`."""
    return lambda inputs: inputs[:, 0, torch.from_numpy(cause)].mean(1, keepdim=True) * 8 - 4


def test_a_map_of_the_cause_beats_every_control_and_its_opposite_none():
    images, _, causes = plant_spots(12)
    rows = []
    for image, cause in zip(images[6:], causes[6:], strict=True):  # the positive half
        smooth = ndimage.gaussian_filter(cause.astype(float), 0.5)
        maps = {"cause": smooth, "opposite": smooth.max() - smooth, "nothing": np.zeros(SHAPE)}
        rows += measure_maps(classifier_of(cause), image[None], maps, cause, seed=0)
    gains = mean_gains(rows)
    assert set(gains["cause"].index) == set(TEST_SIGNS)
    assert gains["cause"].min() > 0
    assert gains["opposite"].max() <= 0
    assert gains["nothing"].max() <= 0


def test_maps_are_not_measured_if_the_mask_of_the_cause_is_empty():
    images, _, _ = plant_spots(1)
    maps = {"noise": np.random.default_rng(0).random(SHAPE)}
    classifier = None  # it must not be called
    assert measure_maps(classifier, images, maps, np.zeros(SHAPE, bool), seed=0) == []


def test_boxes_overlap_as_computed_by_hand():
    """Two cubes of 8 voxels share 4, and cover 12 together."""
    first, second = np.zeros((2, 4, 4, 4), bool)
    first[:2, :2, :2] = True
    second[:2, :2, 1:3] = True
    assert box_iou(first, second) == pytest.approx(4 / 12)
    assert box_iou(first, np.zeros_like(first)) == 0


def train_classifier():
    """Return a small 2D network that has learned to detect the bright spot of `plant_spots`."""
    torch.manual_seed(0)
    network = build("class_map", channels=[8, 16], strides=[2, 2], dimensions=2).train()
    images, labels, _ = plant_spots(64)
    optimizer = torch.optim.AdamW(network.parameters(), lr=0.01)
    for step in range(80):
        batch = torch.randperm(64, generator=torch.Generator().manual_seed(step))[:16]
        logits = network(images[batch])[:, 0]
        optimizer.zero_grad()
        torch.nn.functional.binary_cross_entropy_with_logits(logits, labels[batch]).backward()
        optimizer.step()
    return network.eval()


def test_the_maps_of_a_trained_classifier_find_the_planted_cause():
    """The classifier learns where to look from labels alone, without any mask or box."""
    class_map = ClassMap(train_classifier(), output=0)
    everywhere = np.ones(SHAPE, bool)
    methods = ("cam", "grad_cam")
    images, _, causes = plant_spots(12, seed=1)
    rows = []
    for crop, cause in zip(images[6:, None], causes[6:], strict=True):  # the positive half
        maps = explain_crop(class_map, crop, everywhere, methods=methods, patch_vox=(1, 8, 8))
        rows += measure_maps(PooledLogit(class_map, everywhere), crop, maps, cause, seed=0)
    gains = mean_gains(rows)
    for method in methods:
        assert gains[method, "precision"] > 0.1, method
        assert gains[method, "deletion"] > 0, method
    assert gains["cam", "pointing"] > 0.5
    assert gains["grad_cam", "pointing"] > 0.3
