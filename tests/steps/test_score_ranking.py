"""score_ranking: does the runs' disagreement put the poor results first?"""

import itertools

import numpy as np
import pandas as pd
import pytest

from quorum.config.evaluation import BootstrapConfig
from quorum.core.bootstrap import Bootstrap
from quorum.core.tables import read_table, write_table
from quorum.evaluation.ranking import compare_rankings, describe_ranking, risk_coverage_curve
from quorum.prediction.new_images.chest_networks import f1_between_runs
from quorum.steps.score_ranking import score_ranking


def test_ties_count_as_the_mean_over_their_orders():
    trust = np.array([0.5, 1, 0.5, 0.5, 0.1])
    risk = np.array([0.9, 0.1, 0.2, 0.4, 0.6])
    orders = [[1, *tied, 4] for tied in itertools.permutations([0, 2, 3])]
    curves = [[risk[order[:count]].mean() for count in range(1, 6)] for order in orders]
    assert risk_coverage_curve(trust, risk) == pytest.approx(np.mean(curves, axis=0))


@pytest.mark.parametrize(
    ("quality_sign", "size_sign", "num_patients", "num_found", "verdict"),
    [
        (-1, 1, 30, 3, "better than chance, and than"),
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
    score_ranking(
        models=[tmp_path / "model.pt"] * 3,
        scores=tmp_path,
        out_cases=tmp_path / "cases.csv",
        out_rankings=tmp_path / "rankings.csv",
        config=BootstrapConfig(),
    )
    cases = read_table(tmp_path / "cases.csv", "ranked_cases")
    assert cases["expected_quality"].tolist() == [0.333, 1]
    assert cases["risk"].tolist() == [1, 0]
    areas = read_table(tmp_path / "rankings.csv", "rankings").set_index("ranking")["aurc"]
    assert areas.to_dict() == {"agreement": 0.25, "chance": 0.5, "ideal": 0.25}


def test_detectors_agree_as_far_as_their_marks_match_one_to_one():
    assert f1_between_runs([[], []]) == 1
    assert f1_between_runs([[(0, 0, 0)], []]) == 0
    assert f1_between_runs([[(0, 0, 0)], [(3, 0, 0), (-3, 0, 0), (50, 0, 0)]]) == 0.5
