"""Intervals and tests of mean scores hold for a model that rarely misses a lesion altogether."""

import numpy as np
import pandas as pd
import pytest
from rare_failures import Cohort, false_passes
from score_factory import make_scores
from simulated_studies import PLAN

from quorum.agreement.summarizing import MeasureKey, separate_absent_structures, summarize_cases
from quorum.metrics.bootstrap import Bootstrap
from quorum.metrics.unseen_patient import DIFFERENCE, SCORE, UNBOUNDED
from quorum.results.evaluation.paired_tests import compare_pairs, rank_rows

NUM_STUDIES = 1000


@pytest.mark.parametrize("num_patients", [10, 20, 50, 100])
@pytest.mark.parametrize(
    ("failure_rate", "beta", "mean_cases"),
    [(0.02, (90, 10), 1), (0.05, (90, 10), 1), (0.1, (8.5, 1.5), 3), (0.25, (90, 10), 3)],
)
def test_means_and_paired_differences_are_covered(num_patients, failure_rate, beta, mean_cases):
    cohort = Cohort(num_patients, failure_rate, beta, mean_cases)
    sums, counts = cohort.draw(NUM_STUDIES)
    low, high = cohort.intervals(sums, counts, SCORE)
    assert np.mean((low <= cohort.truth) & (cohort.truth <= high)) >= 0.93
    low, high = cohort.intervals(sums - cohort.rival_sums(counts), counts, DIFFERENCE)
    assert np.mean((low <= 0) & (high >= 0)) >= 0.93


@pytest.mark.parametrize("failure_rate", [0, 0.05])
def test_no_interval_of_150_patients_is_widened_by_a_fifth(failure_rate):
    sums, counts = Cohort(150, failure_rate).draw(100)
    widths, plain = (
        np.ptp(Cohort.intervals(sums, counts, bounds), axis=0) for bounds in (SCORE, UNBOUNDED)
    )
    assert (widths >= plain).all()
    assert (widths < 1.2 * plain).all()


def test_ten_perfect_scores_have_the_interval_of_clopper_and_pearson():
    mean = Bootstrap().mean(np.ones(10), range(10))
    assert (mean.value, mean.low, mean.high) == pytest.approx((1, 0.025**0.1, 1), abs=0.001)


def test_a_summary_allows_for_a_failure_in_the_dice_and_invents_no_distance():
    scores = make_scores(nodules=20).assign(dice=0.9, hd95_mm=0.5)
    rows = pd.DataFrame(summarize_cases(separate_absent_structures(scores)))
    lows = rows.set_index(["measure", "reference"])["low"]
    assert lows["dice", "consensus"] == pytest.approx(0.9 * 0.025**0.1, abs=0.001)
    assert lows["dice_difference", "others"] == pytest.approx(0.025**0.1 - 1, abs=0.001)
    assert np.isnan(lows["hd95_mm", "consensus"])


@pytest.mark.parametrize("endpoint", ["readers", "volume", "missed"])
@pytest.mark.parametrize("num_patients", [20, 50, 100, 200])
def test_a_model_whose_failures_cost_the_margin_rarely_passes(endpoint, num_patients):
    assert false_passes(endpoint, num_patients, NUM_STUDIES) <= 0.035


@pytest.mark.parametrize(("num_patients", "is_different"), [(20, False), (150, True)])
def test_a_small_lead_in_every_patient_needs_enough_patients(num_patients, is_different):
    """A lead of 0.04 is none if the method fails in one patient of 23, whom 20 often lack."""
    key = MeasureKey("dice", "consensus")
    patients = np.arange(num_patients)
    runs = pd.DataFrame({"sample_id": patients, "patient_id": patients, "fold": patients % 5})
    runs = runs.assign(seed=0, is_truncated=False)
    generator = np.random.default_rng(0)
    values = {
        name: {key: runs.assign(value=generator.normal(dice, 0.005, num_patients))}
        for name, dice in {"unet": 0.86, "mine": 0.9}.items()
    }
    pair = compare_pairs(values, data_kind="scan", plan=PLAN, bootstrap=Bootstrap()).iloc[0]
    assert pair["is_different"] == (pair["low"] > 0) == is_different
    assert (rank_rows(values, key)[0]["rank_high"] == 1) == is_different
