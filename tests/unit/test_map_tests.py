"""Tests of explanations, on maps that know the cause and networks that must learn it."""

import numpy as np
import pandas as pd
import pytest
import torch
from scipy import ndimage

from quorum.networks import build_network
from quorum.prediction.explain import ClassMap, PooledLogit, explain_crop
from quorum.prediction.explanation_files import TEST_SIGNS
from quorum.prediction.map_tests import box_iou, measure_maps
from quorum.report.sections.explanations import judge_maps

SHAPE = (1, 48, 48)

NETWORK = {"name": "class_map", "channels": [8, 16], "strides": [2, 2]}


def planted(count, seed=0) -> tuple:
    """Return noise with a bright and a dark spot each, the labels, and the spots' positions.

    Only the bright spot matters: it exists in the second half of the images.
    """
    generator = np.random.default_rng(seed)
    images, causes = generator.normal(0, 0.2, (count, *SHAPE)), np.zeros((count, *SHAPE), bool)
    for row in range(count):
        for level in (1.5, -1.5):
            y, x = generator.integers(0, 38, 2)
            if level > 0 and 2 * row < count:
                continue
            causes[row, :, y : y + 10, x : x + 10] |= level > 0
            images[row, :, y : y + 10, x : x + 10] += level
    target = (torch.arange(count) * 2 >= count).float()
    return torch.from_numpy(images[:, None]).float(), target, causes


def gains(rows) -> dict:
    """Return by how much each method exceeds its control, per test."""
    found = {}
    for row in rows:
        gain = TEST_SIGNS[row["test"]] * (row["value"] - row["control"])
        found.setdefault((row["method"], row["test"]), []).append(gain)
    return {key: float(np.mean(values)) for key, values in found.items()}


def predict_by(cause):
    """Return a classifier based on the mean of some voxels."""
    return lambda inputs: inputs[:, 0, torch.from_numpy(cause)].mean(1, keepdim=True) * 8 - 4


def test_a_map_of_the_cause_beats_every_control_and_its_opposite_none():
    images, _, causes = planted(12)
    rows = []
    for image, cause in zip(images[6:], causes[6:], strict=True):
        smooth = ndimage.gaussian_filter(cause.astype(float), 0.5)
        maps = {"cause": smooth, "opposite": smooth.max() - smooth, "nothing": np.zeros(SHAPE)}
        rows += measure_maps(predict_by(cause), image[None], maps, cause, seed=0)
    found = gains(rows)
    assert min(found["cause", test] for test in TEST_SIGNS) > 0
    for name in ("opposite", "nothing"):
        assert max(found[name, test] for test in TEST_SIGNS) <= 0, name
    assert measure_maps(None, images[:1], maps, np.zeros(SHAPE, bool), seed=0) == []


def test_the_report_says_which_maps_explain_nothing():
    rows = [
        {"experiment": "x", "method": method, "test": "deletion", "patient_id": str(patient),
         "value": 0.5 + patient / 100, "control": control}
        for patient in range(12) for method, control in (("cam", 0.9), ("occlusion", 0.5))
    ]  # fmt: skip
    tests = pd.DataFrame(rows)
    found = {row["method"]: row["is_better"] for row in judge_maps(tests)[0].rows}
    assert found == {"class activation map": "yes", "occlusion": "no: it explains nothing"}
    few = judge_maps(tests[tests["patient_id"] < "5"])[0].rows
    assert {row["is_better"] for row in few} == {"too few patients"}


def test_boxes_overlap_as_computed_by_hand():
    first, second = np.zeros((2, 4, 4, 4), bool)
    first[:2, :2, :2] = second[:2, :2, 1:3] = True
    assert box_iou(first, second) == pytest.approx(4 / 12)
    assert box_iou(first, np.zeros_like(first)) == 0


def test_the_maps_of_a_trained_classifier_find_the_planted_cause(monkeypatch):
    """Localisation learned from labels only: no outlines or boxes in training."""
    monkeypatch.setattr("quorum.prediction.map_tests.NUM_STEPS", 10)
    torch.manual_seed(0)
    network = build_network({**NETWORK, "dimensions": 2}, 1, 1)
    images, target, _ = planted(64)
    optimizer = torch.optim.AdamW(network.parameters(), lr=0.01)
    for step in range(80):
        rows = torch.randperm(64, generator=torch.Generator().manual_seed(step))[:16]
        logits = network.train()(images[rows])[:, 0]
        loss = torch.nn.functional.binary_cross_entropy_with_logits(logits, target[rows])
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
    explained = ClassMap(network.eval(), 0)
    images, _, causes = planted(12, seed=1)
    everywhere, rows = np.ones(SHAPE, bool), []
    for row in range(6, 12):
        crop = images[row : row + 1]
        methods = ("cam", "grad_cam")
        maps = explain_crop(explained, crop, everywhere, methods=methods, patch_vox=(1, 8, 8))
        predict = PooledLogit(explained, everywhere)
        rows += measure_maps(predict, crop, maps, causes[row], seed=0)
    found = gains(rows)
    for method in methods:
        assert found[method, "precision"] > 0.1, method
        assert found[method, "deletion"] > 0, method
    assert found["cam", "pointing"] > 0.5
    assert found["grad_cam", "pointing"] > 0.3
