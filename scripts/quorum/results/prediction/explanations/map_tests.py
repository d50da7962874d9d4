"""Test heat maps against the readers' mask, each test with a control that knows no network.

    pointing            1 if the map's maximum is inside the mask; control: the crop's centre
    precision           the share of the map above half of its maximum that is inside the mask;
                        control: the mask's share of the crop
    localisation_error  1 if the box around the map above a fifth of its maximum and the mask's box
                        have an IoU below 0.5; control: a central box, half as wide as the crop
    deletion            the mean probability while voxels are blurred, the map's highest first;
                        control: the lower of a random order and that by distance from the centre
    insertion           the same while voxels are restored in a blurred crop; control: the higher

Source: Zhang 2018 (doi 10.1007/s11263-017-1059-x); Zhou 2016 (arXiv 1512.04150); Petsiuk 2018, RISE
(arXiv 1806.07421).
"""

from collections.abc import Callable
from typing import TypeAlias

import numpy as np
import torch
from scipy import ndimage
from torch import Tensor

from quorum.core.arrays import BoolArray, FloatArray
from quorum.core.tables import Row
from quorum.metrics.overlap import box_iou
from quorum.results.prediction.explanations.heat_maps import HeatMaps

NUM_STEPS = 15
"""In how many steps all voxels are blurred or restored. Each takes a pass of the network."""
# ASSUME: this blur removes a nodule but keeps the crop's mean (choice; 0 HU would be tissue).
BLUR_VOX = 8.0

_MIN_BOX_IOU = 0.5
_BATCH_SIZE = 8

_Classifier: TypeAlias = Callable[[Tensor], Tensor]


def measure_maps(
    predict: _Classifier, inputs: Tensor, maps: HeatMaps, mask: BoolArray, *, seed: int
) -> list[Row]:
    """Return the columns `method`, `test`, `value` and `control` of the table `explanation_tests`.

    Args:
        predict: From inputs (batch, channels, z, y, x) to logits (batch, 1).
        inputs: One crop: (1, channel, z, y, x).
        maps: Its heat maps, (z, y, x).
        mask: The readers', (z, y, x). If it is empty, nothing is measured.
        seed: Of the control's random order.
    """
    if not mask.any():
        return []
    controls = _score_controls(predict, inputs, mask, seed)
    rows: list[Row] = []
    for method, heat_map in maps.items():
        for test, value in _score_map(predict, inputs, heat_map, mask).items():
            rows.append({"method": method, "test": test, "value": value, "control": controls[test]})
    return rows


def _score_map(
    predict: _Classifier, inputs: Tensor, heat_map: FloatArray, mask: BoolArray
) -> dict[str, float]:
    """Return the five tests of one heat map; the arguments are those of `measure_maps`."""
    peak = heat_map.max()
    above_half = heat_map > peak / 2
    above_a_fifth = heat_map > peak / 5
    deletion, insertion = _deletion_and_insertion(predict, inputs, heat_map)
    return {
        "pointing": float(peak > 0 and mask.flat[heat_map.argmax()]),
        "precision": float(mask[above_half].mean()) if peak > 0 else 0.0,
        "localisation_error": float(box_iou(above_a_fifth, mask) < _MIN_BOX_IOU),
        "deletion": deletion,
        "insertion": insertion,
    }


def _score_controls(
    predict: _Classifier, inputs: Tensor, mask: BoolArray, seed: int
) -> dict[str, float]:
    """Return each test's control: its score for a guess that needs no network.

    The guess is the crop's centre, or chance. The module's docstring says which, test by test.
    """
    shape = np.reshape(mask.shape, (3, 1, 1, 1))
    from_center = np.indices(mask.shape) - (shape - 1) / 2  # (3, z, y, x) [voxels]
    is_central = (np.abs(from_center) <= shape / 4).all(0)
    random_order = np.random.default_rng(seed).random(mask.shape)
    center_first = -np.square(from_center).sum(0)
    random_deletion, random_insertion = _deletion_and_insertion(predict, inputs, random_order)
    center_deletion, center_insertion = _deletion_and_insertion(predict, inputs, center_first)
    return {
        "pointing": float(mask[tuple(side // 2 for side in mask.shape)]),
        "precision": float(mask.mean()),
        "localisation_error": float(box_iou(is_central, mask) < _MIN_BOX_IOU),
        "deletion": min(random_deletion, center_deletion),
        "insertion": max(random_insertion, center_insertion),
    }


def _deletion_and_insertion(
    predict: _Classifier, inputs: Tensor, priority: FloatArray
) -> tuple[float, float]:
    """Return the mean probability while a crop is blurred voxel by voxel, and while it is restored.

    Args:
        predict: From crops to logits (batch, 1).
        inputs: One crop: (1, channel, z, y, x).
        priority: (z, y, x); the voxels with the highest value change first.
    """
    ranks = np.empty(priority.size, int)
    highest_first = np.argsort(-priority, axis=None, kind="stable")
    ranks[highest_first] = np.arange(priority.size)  # each voxel's place in that order
    voxel_ranks = torch.from_numpy(ranks.reshape(priority.shape)).to(inputs.device)
    blurred_values = ndimage.gaussian_filter(inputs.numpy(force=True), BLUR_VOX, axes=(2, 3, 4))
    blurred = torch.from_numpy(blurred_values).to(inputs.device)
    deletion = _mean_probability(predict, inputs, blurred, voxel_ranks)
    insertion = _mean_probability(predict, blurred, inputs, voxel_ranks)
    return deletion, insertion


def _mean_probability(predict: _Classifier, start: Tensor, end: Tensor, ranks: Tensor) -> float:
    """Return the mean probability while one crop turns into another, in `NUM_STEPS` steps.

    The crops are (1, channel, z, y, x). `ranks` (z, y, x) is the order in which voxels change.
    """
    probabilities = []
    num_changed_by_step = torch.linspace(0, ranks.numel(), NUM_STEPS + 1).to(ranks.device)
    for num_changed in num_changed_by_step.split(_BATCH_SIZE):
        is_changed = ranks < num_changed[:, None, None, None]  # (step, z, y, x)
        with torch.no_grad():
            probabilities.append(predict(torch.where(is_changed[:, None], end, start)).sigmoid())
    return float(torch.trapezoid(torch.cat(probabilities)[:, 0]) / NUM_STEPS)
