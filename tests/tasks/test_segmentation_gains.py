"""The effect of flips, threshold, temperature and post-processing on unseen nodules."""

import numpy as np
import pandas as pd
import pytest
import torch
from model_factory import made_store, make_cohort, tiny_run_spec

from quorum.samples.shards import open_shards
from quorum.steps.predict_samples import held_out_gains
from quorum.tasks.segmentation.ablation import GAIN_COLUMNS, measure_gains
from quorum.tasks.segmentation.calibration import NoduleCalibration, OperatingPoint
from quorum.training.model_files import TrainedModel


def gains_by_step(store, predict, temperature=1.0, **choices):
    """Return the gains of a model that has chosen the threshold 0.5, `component`, and no flips.

    `choices` replace these fields of its `OperatingPoint`.
    """
    chosen = OperatingPoint(threshold=0.5, postprocess="component").replace(**choices)
    calibration = NoduleCalibration(
        temperature=temperature,
        plain=chosen.replace(is_flipped=False, validation_dice=0.5),
        flipped=chosen.replace(validation_dice=0.6) if chosen.is_flipped else None,
    )
    return measure_gains(predict, store, tiny_run_spec(), calibration).set_index("step")


def see_brightness(inputs):
    """Stand in for a network: return logits that are positive where the inputs are bright."""
    return 5 * inputs


@pytest.fixture
def nodules():
    """Two nodules; near the second one is another bright object of the same size, off centre."""
    truth = np.zeros((2, 20, 40, 40), bool)
    truth[:, 8:12, 18:22, 18:22] = True
    bright = truth.copy()
    bright[1, 8:12, 18:22, 28:32] = True
    return made_store(truth, bright)


def test_a_steps_gain_is_the_mean_over_the_nodules(nodules):
    gains = gains_by_step(nodules, see_brightness)
    row = gains.loc["component"]
    assert row["is_chosen"]
    assert row["with_step"] == pytest.approx(1)
    # Two objects of one size, one of them the nodule, have a Dice of 2/3.
    assert row["without_step"] == pytest.approx((1 + 2 / 3) / 2)
    assert row["gain"] == pytest.approx((1 - 2 / 3) / 2)
    assert (row["num_nodules"], row["num_better"], row["num_worse"]) == (2, 1, 0)


def test_every_step_has_a_row_even_if_it_changes_nothing(nodules):
    gains = gains_by_step(nodules, see_brightness)
    assert list(gains.index) == ["temperature", "flips", "threshold", "component", "holes"]
    without_effect = gains.loc[["flips", "holes", "threshold"]]
    assert without_effect["gain"].tolist() == [0, 0, 0]
    assert without_effect["is_chosen"].tolist() == [False, False, True]
    assert set(gains["compared_with"].drop("temperature")) == {"consensus"}


def test_a_step_that_was_not_chosen_is_measured_by_adding_it(nodules):
    """Removing the other object raises the Dice from 2/3 to 1, for one nodule of two."""
    row = gains_by_step(nodules, see_brightness, postprocess="none").loc["component"]
    assert not row["is_chosen"]
    assert row["gain"] == pytest.approx((1 - 2 / 3) / 2)


def test_a_bad_threshold_has_a_negative_gain(nodules):
    """Dark voxels have a probability near one half, so a lower threshold includes everything."""
    gains = gains_by_step(nodules, lambda inputs: inputs.clamp(min=-0.1), threshold=0.45)
    assert gains.loc["threshold", "gain"] < 0
    assert gains.loc["threshold", "num_worse"] == 2


def test_averaging_over_flips_removes_an_artefact_at_a_fixed_position(nodules):
    artefact = torch.zeros(16, 32, 32)
    artefact[8, 16, 2] = 30.0  # always at this position of the network's input

    def predict(inputs):
        return see_brightness(inputs) + artefact

    row = gains_by_step(nodules, predict, is_flipped=True, postprocess="none").loc["flips"]
    assert row["is_chosen"]
    assert row["gain"] > 0
    assert row["num_better"] == 2


def test_the_temperature_is_measured_by_the_cross_entropy(nodules):
    row = gains_by_step(nodules, lambda inputs: -6 * inputs, temperature=3.0).loc["temperature"]
    assert row["measure"] == "cross_entropy"
    assert row["is_chosen"]
    # Every voxel is wrong by a logit of 6, or of 2 after dividing by the temperature.
    assert row["without_step"] == pytest.approx(np.log1p(np.exp(6)), rel=0.02)
    assert row["with_step"] == pytest.approx(np.log1p(np.exp(2)), rel=0.02)
    assert row["gain"] == pytest.approx(row["without_step"] - row["with_step"])
    assert pd.isna(row["num_better"])


def test_a_baseline_has_no_steps(tmp_path):
    samples = open_shards(make_cohort(tmp_path).shards)
    gains = held_out_gains(
        TrainedModel(tiny_run_spec(method="ball")), samples, [0, 1], allow_flips=True
    )
    assert tuple(gains.columns) == GAIN_COLUMNS
    assert gains.empty
