"""The test between methods: its limiting cases, its false claims and its power."""

import numpy as np
import pytest
from scipy import stats

from quorum.metrics.seed_variance import Variance, difference_of_methods

NONE = Variance(0, 2)


def assert_matches(ours, theirs):
    expected = (*theirs.confidence_interval(), theirs.pvalue)
    assert (ours.low, ours.high, ours.p_value) == pytest.approx(expected)


def test_without_variance_between_patients_it_is_welchs_test():
    scores = [0.8, 0.83, 0.86], [0.78, 0.79, 0.77, 0.78]
    ours = difference_of_methods(0.05, NONE, list(map(Variance.between_seeds, scores)))
    assert_matches(ours, stats.ttest_ind(*scores, equal_var=False))


def test_without_variance_between_seeds_it_is_students_test_of_the_patients():
    differences = np.linspace(-0.1, 0.2, 12)
    patients = Variance.between_patients(differences.repeat(3), np.arange(12).repeat(3))
    ours = difference_of_methods(0.05, patients, [NONE, NONE])
    assert_matches(ours, stats.ttest_1samp(differences, 0))


def test_identical_methods_dont_differ():
    assert difference_of_methods(0, NONE, [NONE, NONE]).p_value == 1


@pytest.mark.parametrize(
    ("run_sds", "gain", "lowest", "highest"),
    [((0.02, 0.02), 0, 0.01, 0.07), ((0.02, 0), 0, 0.01, 0.07), ((0.005, 0.005), 0.03, 0.88, 1)],
)
def test_false_claims_are_rare_and_a_real_gain_is_found(run_sds, gain, lowest, highest):
    generator = np.random.default_rng(0)
    claims = []
    for _ in range(600):
        runs = [generator.normal(generator.normal(0, sd, (3, 1)), 0.03, (3, 50)) for sd in run_sds]
        differences = gain + np.subtract(*runs).mean(axis=0)
        patients = Variance.between_patients(differences, np.arange(50))
        seeds = [Variance.between_seeds(scores.mean(axis=1)) for scores in runs]
        claims.append(difference_of_methods(differences.mean(), patients, seeds).p_value < 0.05)
    assert lowest <= np.mean(claims) <= highest
