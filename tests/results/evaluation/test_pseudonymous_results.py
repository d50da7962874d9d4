"""Intervals and p values don't depend on the random key for pseudonyms."""

import numpy as np
import pandas as pd
import pytest
from score_factory import ANALYSIS_PLAN, make_distributions, make_scores

from quorum.core.pseudonyms import Pseudonyms
from quorum.metrics.bootstrap import Bootstrap
from quorum.results.evaluation.analysis_plan import AnalysisPlan
from quorum.results.evaluation.comparison import sample_values
from quorum.results.evaluation.paired_tests import compare_pairs
from quorum.results.evaluation.subgroups import group_rows, sample_results
from quorum.results.evaluation.summary import offset_rows
from quorum.results.report.task_measures import DICE

pytestmark = pytest.mark.integration

BOOTSTRAP = Bootstrap(resamples=100)


def private_scores(key_file, seed=0) -> pd.DataFrame:
    scores = make_scores(nodules=40)
    scores["dice"] = np.random.default_rng(seed).random(len(scores))
    scores["patient_id"] = scores["patient_id"].map(Pseudonyms(key_file).of)
    scores["sample_id"] = scores["patient_id"] + scores["sample_id"]
    return scores


def tables_under(key_file) -> list[pd.DataFrame]:
    scores = {"a": private_scores(key_file), "b": private_scores(key_file, seed=1)}
    values = {name: sample_values(rows, make_distributions(rows)) for name, rows in scores.items()}
    plan = AnalysisPlan.read(ANALYSIS_PLAN)
    groups = pd.DataFrame({"sample_id": sorted(set(scores["a"]["sample_id"]))})
    groups = groups.assign(group="site", level="north", level_order=0)
    return [
        compare_pairs(values, data_kind="scan", plan=plan, bootstrap=BOOTSTRAP),
        pd.DataFrame(offset_rows(scores["a"], BOOTSTRAP)),
        pd.DataFrame(group_rows(scores["a"], groups, BOOTSTRAP, BOOTSTRAP)),
    ]


def test_two_keys_give_the_same_intervals_and_p_values(tmp_path):
    for here, there in zip(tables_under(tmp_path / "a"), tables_under(tmp_path / "b"), strict=True):
        assert here["low"].notna().any()
        pd.testing.assert_frame_equal(here, there)


def test_experiments_stay_paired_although_their_worst_cases_differ(tmp_path):
    results = sample_results(private_scores(tmp_path / "key")).assign(part="cross_validation")
    first, second = (DICE.resample(DICE.select(rows)) for rows in (results, results[::-1]))
    assert np.allclose(first, second)
