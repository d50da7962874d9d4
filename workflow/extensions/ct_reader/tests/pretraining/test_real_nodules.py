"""A detector's figures on cubes and whole scans, and its calibration."""

import numpy as np
import pandas as pd
import pytest
from scipy.special import expit, logit
from scored_runs import detections_in_cubes, peer_of_cubes

from quorum.learning.tasks.detection.calibration import DetectionCalibration, fit_calibration
from quorum.learning.tasks.detection.froc import MatchCounts, Matches, match_candidates
from quorum.learning.tasks.detection.measures import as_luna16, summarize
from quorum_ct_reader.pretraining.evaluation.real_nodules import compare_on_cubes

pytestmark = pytest.mark.integration


def test_nodules_are_counted_in_cubes_and_false_positives_in_whole_scans():
    tables = summarize(detections_in_cubes(), resamples=0, seed=0)
    curve = tables["detection_froc"].set_index("false_positives_per_scan")
    assert curve.loc[1.0, ["num_scans", "num_nodules"]].tolist() == [2, 4]
    assert curve.loc[[0.25, 0.5], "sensitivity"].tolist() == [0.5, 1.0]
    assert (tables["detections"]["outcome"] == "false_positive").sum() == 2


def test_each_folds_threshold_comes_from_the_other_and_the_peer_gets_the_same_rate():
    """Fold 0 lists above 0.3: both nodules and its false positive. Fold 1 lists above 0.6."""
    figures = compare_on_cubes(detections_in_cubes(), peer_of_cubes())
    assert (figures.num_false_positives, figures.num_scans) == (1, 2)
    ours = {group.name: group.ours.value for group in figures.groups}
    assert ours == {"all": 0.75, "8 to 15 mm": 0.75, "ground glass": 0.5, "solid": 1.0}
    assert figures.groups[0].peer.value == 0.25
    assert figures.both_ways[["cube", "scan"]].to_numpy().tolist() == [[0.9, 0.8], [0.5, 0]] * 2


def test_the_calibration_undoes_a_known_distortion_and_its_threshold_keeps_the_rate():
    rng = np.random.default_rng(0)
    true_logits = rng.normal(-3, 2, 20_000)
    is_hit = rng.random(len(true_logits)) < expit(true_logits)
    scores = expit(2 * true_logits + 4)
    # As many scans as LUNA16 would have for these nodules.
    num_scans = round(is_hit.sum() * 888 / 1186)
    detections = pd.DataFrame({"probability": scores, "is_hit": is_hit})
    num_nodules = np.bincount(np.arange(is_hit.sum()) % num_scans)
    fit = fit_calibration(Matches(detections, num_nodules, np.ones(num_scans, bool), MatchCounts()))
    assert (fit.slope, fit.intercept) == pytest.approx((0.5, -2), rel=0.1)
    is_listed = expit(fit.slope * logit(scores) + fit.intercept) >= fit.min_probability
    assert (is_listed & ~is_hit).sum() / num_scans == pytest.approx(0.75, abs=0.01)


def test_without_false_positives_nothing_is_fitted():
    matches = match_candidates(as_luna16(detections_in_cubes().query("is_cube"), "network"))
    assert fit_calibration(matches) == DetectionCalibration()
