"""The bootstrap resamples whole patients, and its intervals cover as often as they say."""

import tracemalloc
from functools import partial

import numpy as np
import pandas as pd
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from quorum.metrics.bootstrap import INTERVAL, MIN_PATIENTS, Bootstrap
from quorum.metrics.classification import weighted_auc
from quorum.metrics.groups import difference_of_means
from quorum.pages.tables import Heading, Table

VALUE_AND_PATIENT = st.tuples(st.floats(-1, 1), st.integers(0, 15))


def test_whole_patients_are_resampled():
    # A patient's nodules are equal, so a second one is no additional evidence.
    bootstrap = Bootstrap(resamples=400, seed=1)
    values = np.arange(12.0)
    patients = np.arange(12)
    once = bootstrap.mean(values, patients)
    twice = bootstrap.mean(values.repeat(2), patients.repeat(2))
    assert (once.low, once.high) == (twice.low, twice.high)
    assert once.low < once.value < once.high


def ratio(sums):
    """Return each resample's ratio from its sums: (resamples, 2), numerator and denominator."""
    return sums[:, 0] / sums[:, 1]


def test_the_interval_of_a_ratio_resamples_whole_patients():
    bootstrap = Bootstrap(resamples=200)
    patients = np.arange(12)
    # A numerator and a denominator per patient. The numerator is 1 for 4 of the 12.
    terms = np.ones((12, 2))
    terms[4:, 0] = 0.0
    low, high = bootstrap.interval(terms, patients, ratio)
    assert low < 4 / 12 < high
    # A copy of each patient's row is no additional evidence.
    assert bootstrap.interval(terms.repeat(2, axis=0), patients.repeat(2), ratio) == (low, high)


def test_too_few_patients_have_no_interval_of_a_ratio():
    terms = np.ones((12, 2))
    patients = np.arange(12) % (MIN_PATIENTS - 1)
    assert np.isnan(Bootstrap(resamples=200).interval(terms, patients, ratio)).all()


def test_too_few_patients_have_a_mean_but_no_interval():
    num_patients = MIN_PATIENTS - 1
    patients = np.arange(num_patients).repeat(3)
    values = np.arange(len(patients), dtype=float)
    mean = Bootstrap(resamples=100).mean(values, patients)
    assert (mean.value, mean.num_patients) == (values.mean(), num_patients)
    assert np.isnan([mean.low, mean.high]).all()


def test_about_95_percent_of_the_intervals_contain_the_true_mean():
    generator = np.random.default_rng(0)
    num_covering = 0
    for trial in range(200):
        # 40 patients with two nodules each, which share their patient's effect.
        patient_effects = generator.normal(size=40)
        values = patient_effects.repeat(2) + generator.normal(size=80)
        mean = Bootstrap(resamples=300, seed=trial).mean(values, np.arange(40).repeat(2))
        num_covering += mean.low <= 0 <= mean.high
    # The true mean is 0. With so few patients, percentile intervals are a little too narrow.
    assert 0.88 <= num_covering / 200 <= 0.99


def test_studentised_intervals_of_skewed_values_cover_with_few_patients():
    values = -np.random.default_rng(0).gamma(2, size=(10, 2000)) + 2
    coverage = {}
    for is_studentised in (False, True):
        means = Bootstrap(400, 0, is_studentised).plausible_means(values, np.ones_like(values))
        low, high = np.percentile(means, INTERVAL, axis=0)
        coverage[is_studentised] = np.mean((low <= 0) & (high >= 0))
    assert coverage[False] < 0.9
    assert 0.93 <= coverage[True] <= 0.98


def test_two_failures_in_forty_give_about_the_bca_interval():
    dice = np.r_[0, 0, np.random.default_rng(0).normal(0.91, 0.02, 38)]
    mean = Bootstrap(is_studentised=True).mean(dice, np.arange(40))
    assert [mean.low, mean.high] == pytest.approx([0.76, 0.91], abs=0.015)


@settings(max_examples=30, deadline=None)
@given(
    samples=st.lists(VALUE_AND_PATIENT, max_size=60),
    seed=st.integers(0, 99),
    is_studentised=st.booleans(),
)
def test_an_interval_is_within_the_range_of_the_values_and_repeatable(
    samples, seed, is_studentised
):
    values = [value for value, _ in samples]
    patients = [patient for _, patient in samples]
    mean = Bootstrap(200, seed, is_studentised).mean(values, patients)
    assert mean.num_samples == len(samples)
    if mean.num_patients < MIN_PATIENTS:
        # Hypothesis also draws cohorts that are too small for an interval.
        assert np.isnan(mean.low)
        return
    assert min(values) - 1e-9 <= mean.low <= mean.high <= max(values) + 1e-9
    assert mean == Bootstrap(200, seed, is_studentised).mean(values, patients)


def test_sorting_in_blocks_counts_the_same_pairs_as_listing_them(monkeypatch):
    generator = np.random.default_rng(0)
    scores = generator.integers(0, 9, 90)
    is_positive = generator.random(90) < 0.4
    patients = np.arange(90) // 2
    folds = patients % 3
    is_pair = folds[is_positive, None] == folds[~is_positive]
    expected = weighted_auc(scores, is_positive, Bootstrap(20).weights(patients), is_pair)
    monkeypatch.setattr("quorum.metrics.bootstrap._WEIGHTS_PER_BLOCK", 300)
    area = partial(weighted_auc, scores, is_positive, folds=folds)
    np.testing.assert_allclose(Bootstrap(20).resample(area, patients), expected)


def test_resampling_an_auroc_holds_neither_all_pairs_nor_all_weights():
    """The pairs would take 512 MB, and the weights 256 MB."""
    samples = np.arange(16_000)
    tracemalloc.start()
    Bootstrap().resample(partial(weighted_auc, samples, samples % 2 == 0), samples // 20)
    _, peak_bytes = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert peak_bytes < 200e6


def test_equal_differences_give_no_p_of_zero():
    control = pd.Series(np.linspace(0.1, 0.7, 12))
    for differences in ([0.25] * 12, (control + 0.1) - control):
        assert Bootstrap().mean_difference(differences, range(12)).p_value == 2 / 2001
    assert np.isnan(difference_of_means(control + 0.1, control).p_value)

    p_value = Bootstrap().mean_difference(100 + control, range(12)).p_value
    assert p_value > 0
    table = Table.of_values("", "", [{"p_value": p_value}], [Heading("p_value", "p")])
    assert table.cells(table.rows[0])[0].text == "<\N{NO-BREAK SPACE}0.001"
