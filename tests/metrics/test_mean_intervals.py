"""The interval of a mean is as good as Student's: it covers, it decides, and it never jumps."""

from dataclasses import replace

import numpy as np
import pandas as pd
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from rare_failures import Cohort, coverage, intervals, t_intervals
from score_factory import make_scores

from quorum.agreement.fifth_reader.endpoints import PLANNED_BOOTSTRAP
from quorum.agreement.summarizing import separate_absent_structures, summarize_cases
from quorum.metrics.bootstrap import Bootstrap

NUM_STUDIES = 1000


@pytest.mark.parametrize("num_patients", [10, 20, 50, 200])
@pytest.mark.parametrize("beta", [(90, 10), (8.5, 1.5)])
def test_without_failures_a_mean_is_covered(num_patients, beta):
    cohort = Cohort(num_patients, beta=beta)
    assert 0.93 <= coverage(intervals(*cohort.draw(NUM_STUDIES)), cohort.truth) <= 0.98


@pytest.mark.parametrize("num_patients", [10, 20, 50, 200])
def test_a_gain_is_found_almost_as_often_as_by_a_t_test(num_patients):
    noise = np.random.default_rng(0).normal(0, 0.05, (num_patients, NUM_STUDIES))
    gains = np.linspace(0, 0.1, 51)[:, None]
    ours, students = (
        (limits[0] + gains > 0).mean(axis=1) for limits in (intervals(noise), t_intervals(noise))
    )
    assert (students - ours).max() <= 0.1


@settings(max_examples=60, deadline=None)
@given(
    num_patients=st.integers(10, 200),
    beta=st.sampled_from([(90, 10), (8.5, 1.5), (3, 2)]),
    num_failures=st.integers(0, 3),
    seed=st.integers(0, 999),
)
def test_the_width_is_near_the_t_intervals(num_patients, beta, num_failures, seed):
    dice = np.random.default_rng(seed).beta(*beta, num_patients)
    dice[:num_failures] = 0
    mean = Bootstrap().mean(dice, range(num_patients))
    assert 0.85 <= (mean.high - mean.low) / np.ptp(t_intervals(dice)) <= 1.4


@pytest.mark.parametrize("bootstrap", [Bootstrap(), replace(PLANNED_BOOTSTRAP, resamples=2000)])
@pytest.mark.parametrize("num_patients", [20, 50, 100, 150])
def test_one_more_patient_hardly_changes_the_width(num_patients, bootstrap):
    values = np.random.default_rng(0).normal(0, 0.05, (num_patients, 100))
    before, after = (
        np.ptp(intervals(part, bootstrap=bootstrap), axis=0).mean() for part in (values[1:], values)
    )
    assert after == pytest.approx(before, rel=0.07)


def test_a_distance_has_an_interval_like_any_other_mean():
    rows = pd.DataFrame(summarize_cases(separate_absent_structures(make_scores(nodules=20))))
    assert rows.loc[rows["measure"] == "hd95_mm", "low"].notna().all()
