"""score_ranking: does the runs' disagreement put the poor results first?"""

import dataclasses
import itertools

import numpy as np
import pandas as pd
import pytest
from pretrained_models import load_pretrained_model

from quorum.config.evaluation import BootstrapConfig
from quorum.core.tables import read_table, write_table
from quorum.learning.tasks.detection.calibration import DetectionCalibration
from quorum.metrics.bootstrap import Bootstrap
from quorum.metrics.ranks import risk_coverage_curve, weighted_aurc
from quorum.metrics.risk_coverage import compare_rankings, describe_ranking
from quorum.results.prediction.quality import f1_between_runs
from scripts.evaluate.score_ranking import score_ranking


def test_ties_count_as_the_mean_over_their_orders():
    trust = np.array([0.5, 1, 0.5, 0.5, 0.1])
    risk = np.array([0.9, 0.1, 0.2, 0.4, 0.6])
    orders = [[1, *tied, 4] for tied in itertools.permutations([0, 2, 3])]
    curves = [[risk[order[:count]].mean() for count in range(1, 6)] for order in orders]
    assert risk_coverage_curve(trust, risk) == pytest.approx(np.mean(curves, axis=0))


@pytest.mark.parametrize(
    ("quality_sign", "size_sign", "num_patients", "num_found", "verdict"),
    [
        (-1, 1, 30, 3, "better than chance, and better than"),
        (-1, -1, 30, 3, "but not clearly better"),
        (0, -1, 30, 0.6, "doesn't work"),
        (1, -1, 30, 0, "doesn't work"),
        (-1, 1, 5, 3, "can't be judged"),
    ],
)
def test_the_verdict_follows_the_evidence(
    quality_sign, size_sign, num_patients, num_found, verdict
):
    risk = np.linspace(0.1, 0.7, 30)
    cases = pd.DataFrame({"patient_id": np.arange(30) % num_patients, "risk": risk})
    cases = cases.assign(expected_quality=quality_sign * risk, size=size_sign * risk)
    rankings = pd.DataFrame(compare_rankings(cases, Bootstrap(100)))
    assert verdict in describe_ranking(rankings)
    rows = rankings.set_index("ranking")
    assert rows.loc["chance", "aurc"] == pytest.approx(0.4)
    assert rows.loc["agreement", "num_worst_found"] == pytest.approx(num_found)


def rank(folder, models):
    """Run the step on the scores in a folder, and return its cases."""
    score_ranking(
        models=models,
        scores=folder,
        out_cases=folder / "cases.csv",
        out_rankings=folder / "rankings.csv",
        config=BootstrapConfig(),
    )
    return read_table(folder / "cases.csv", "ranked_cases")


def test_classes_are_judged_by_the_runs_mean_probability(tmp_path):
    rows = [
        {"sample_id": name, "patient_id": name, "fold": fold, "probability": value, "class": "sick"}
        for name, values in {"clear": [0.9, 0.8, 0.7], "missed": [0.6, 0.6, 0.1]}.items()
        for fold, value in enumerate(values)
    ]
    same = {"experiment": "classes", "seed": 0, "data_kind": "scan", "label": "class"}
    same |= {"is_true": True, "threshold": 0.5}
    rows = [row | same | {"is_called": row["probability"] > 0.5} for row in rows]
    write_table(rows, tmp_path / "classifier_scores.csv", "classifier_scores")
    (tmp_path / "model.pt").touch()
    cases = rank(tmp_path, [tmp_path / "model.pt"] * 3)
    assert cases["expected_quality"].tolist() == [0.333, 1]
    assert cases["risk"].tolist() == [1, 0]
    areas = read_table(tmp_path / "rankings.csv", "rankings").set_index("ranking")["aurc"]
    assert areas.to_dict() == {"agreement": 0.25, "chance": 0.5, "ideal": 0.25}


def test_detectors_agree_as_far_as_their_marks_match_one_to_one():
    assert f1_between_runs([[], []]) == 1
    assert f1_between_runs([[(0, 0, 0)], []]) == 0
    assert f1_between_runs([[(0, 0, 0)], [(3, 0, 0), (-3, 0, 0), (50, 0, 0)]]) == 0.5


def test_ratings_are_judged_by_their_distance_from_the_readers_mean(tmp_path):
    predicted = {
        ("clear", "malignancy"): [4, 4],
        ("clear", "calcification"): [1, 6],  # codes, which have no distance
        ("unclear", "malignancy"): [1, 3],
        ("unclear", "texture"): [4, 4],
    }
    same = {"experiment": "rating", "seed": 0, "data_kind": "scan", "mask_source": "model"}
    same |= {"reader_values": [3, 5], "num_readers": 2, "spread": 1, "patient_id": "p"}
    same |= {"diameter_mm": 6, "volume_mm3": 100}
    rows = [
        same | {"sample_id": name, "rating": rating, "fold": fold, "predicted": value}
        for (name, rating), values in predicted.items()
        for fold, value in enumerate(values)
    ]
    rows += [row | {"mask_source": "readers", "predicted": 5} for row in rows]
    write_table(rows, tmp_path / "rating_scores.csv", "rating_scores")
    (tmp_path / "model.pt").touch()
    cases = rank(tmp_path, [tmp_path / "model.pt"] * 2)
    assert cases["expected_quality"].tolist() == [0.5, 1]
    assert cases["risk"].tolist() == [0.25, 0]
    assert "size" in set(read_table(tmp_path / "rankings.csv", "rankings")["ranking"])


def test_detectors_are_judged_by_the_f1_of_their_joint_marks_in_whole_scans(tmp_path):
    detector = load_pretrained_model("detection")
    # A score of 0.27 becomes the threshold.
    calibration = DetectionCalibration(intercept=1, min_probability=0.5)
    models = [tmp_path / "0.pt", tmp_path / "1.pt"]
    positions = [
        # The scan, x, the readers who saw a nodule there, and each run's score.
        ("clear", 0, 4, [0.3, 0.4]),
        ("clear", 50, 1, [0.9, 0.9]),
        ("healthy", 0, 0, [0.1, 0.1]),
        ("unclear", 0, 4, [0.9, 0.9]),
        ("unclear", 50, 4, [0.4, 0.01]),
        ("unclear", 100, 0, [0.2, 0.9]),
    ]
    rows = []
    for fold, path in enumerate(models):
        run = detector.run.replace(fold=fold, seed=0)
        dataclasses.replace(detector, run=run, calibration=calibration).save(path)
        for scan, x_mm, num_readers, scores in positions:
            row = {"sample_id": scan, "patient_id": scan, "fold": fold, "center_x_mm": x_mm}
            rows.append(row | {"subject": "network", "probability": scores[fold]})
            if num_readers:
                rows.append(row | {"subject": "nodule", "num_readers": num_readers})
    same = {"experiment": "boxes", "seed": 0, "data_kind": "scan", "outcome": "unused"}
    same |= {"center_y_mm": 0, "center_z_mm": 0, "diameter_mm": 8}
    table = tmp_path / "detections.csv"
    write_table([row | same | {"is_cube": False} for row in rows], table, "detections")
    cases = rank(tmp_path, models)
    assert cases["expected_quality"].tolist() == [0.5, 1, 1]
    assert cases["risk"].tolist() == [0.5, 0, 0]

    write_table([row | same | {"is_cube": True} for row in rows], table, "detections")
    assert rank(tmp_path, models).empty


@pytest.mark.parametrize("num_levels", [1, 4, 1000])
def test_the_weighted_area_is_that_of_the_repeated_cases(num_levels):
    random = np.random.default_rng(num_levels)
    confidence, risk = random.integers(num_levels, size=30) / 7, random.random(30)
    weights = random.poisson(1, (20, 30))
    curves = (risk_coverage_curve(confidence.repeat(row), risk.repeat(row)) for row in weights)
    expected = [curve.mean() for curve in curves]
    assert weighted_aurc(confidence, risk, weights) == pytest.approx(expected, abs=1e-9)
