"""What the probability of a detector's candidate means."""

import numpy as np
import pandas as pd
import pytest
from scipy.special import expit

from quorum.prediction.candidate_calibration import (
    NODULES_PER_SCAN,
    fit_stage_weights,
    reliability,
    weighted_candidates,
)
from quorum.tasks.detection.candidates import join_stages, weigh_stages

NUM_SCANS = 2000
NUM_NODULES = 20
NUM_CANDIDATES = 50


def test_half_of_the_candidates_with_a_probability_of_one_half_are_nodules():
    """Training scans hold 20 nodules each, and real ones 1.3. The probability is for real ones.

    So the hits are scaled down to that rate before their share is taken.
    """
    generator = np.random.default_rng(0)
    is_hit = np.tile(np.arange(NUM_CANDIDATES) < NUM_NODULES, NUM_SCANS)
    # Each candidate's probability by the first and by the second stage: (2, candidates).
    stages = expit(generator.normal(np.where(is_hit, 1.5, -1.5), 1.5, (2, len(is_hit))))
    places = pd.DataFrame(
        {
            "sample_id": np.repeat(np.arange(NUM_SCANS).astype(str), NUM_CANDIDATES),
            "center_x_mm": np.arange(len(is_hit)),
            "outcome": np.where(is_hit, "hit", "false_positive"),
        }
    ).assign(fold=0, seed=0, center_y_mm=0.0, center_z_mm=0.0)
    detections = pd.concat(
        [
            places.assign(subject="network", probability=stages[1]),
            places.assign(subject="first_stage", probability=stages[0]),
            places[is_hit].assign(subject="nodule", outcome="found"),
        ]
    )
    probability = join_stages(stages.T, fit_stage_weights(weighted_candidates(detections)))
    is_near_half = np.abs(probability - 0.5) < 0.1
    num_hits = (is_near_half & is_hit).sum() * NODULES_PER_SCAN / NUM_NODULES
    num_false = (is_near_half & ~is_hit).sum()
    assert num_hits / (num_hits + num_false) == pytest.approx(0.5, abs=0.1)


def test_a_misleading_stage_gets_no_weight_and_the_other_its_true_one():
    """The true log-odds are -0.1 * first + 1 * second - 2. A negative weight is set to 0."""
    generator = np.random.default_rng(0)
    logits = generator.normal(0, 2, (20_000, 2))
    is_hit = generator.random(len(logits)) < expit(logits @ [-0.1, 1.0] - 2)
    assert weigh_stages(expit(logits), is_hit) == pytest.approx([0, 1, -2], abs=0.08)


def test_candidates_on_unsure_spots_count_as_false_or_not_at_all():
    """Of four candidates, one is on a nodule and one on its own patient's unsure spot."""
    candidates = pd.DataFrame(
        {
            "patient_id": ["a", "a", "a", "b"],
            "coordX": [0.0, 50.0, 90.0, 50.0],
            "is_hit": [True, False, False, False],
        }
    ).assign(coordY=0.0, coordZ=0.0, probability=0.5, weight=1.0)
    spot = [51, 0, 0, 6]  # x, y, z and diameter [mm]
    (with_spot,) = reliability(candidates, unsure_spots={"a": [spot]})
    assert with_spot.hit_share == pytest.approx(1 / 4)
    assert with_spot.hit_share_without_unsure == pytest.approx(1 / 3)
    (without_spot,) = reliability(candidates, unsure_spots={})
    assert without_spot.hit_share == without_spot.hit_share_without_unsure == 1 / 4
