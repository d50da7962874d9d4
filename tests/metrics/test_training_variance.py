"""The test between methods, in its limiting cases. `test_paired_tests.py` simulates studies."""

import numpy as np
import pandas as pd
import pytest
from scipy import stats

from quorum.metrics.training_variance import TrainingVariance, Variance, difference_of_methods

NONE = Variance(0, 2)


def assert_matches(ours, theirs):
    expected = (*theirs.confidence_interval(), theirs.pvalue)
    assert (ours.low, ours.high, ours.p_value) == pytest.approx(expected)


def test_without_variance_between_patients_it_is_welchs_test():
    scores = [0.8, 0.83, 0.86], [0.78, 0.79, 0.77]
    ours = difference_of_methods(
        0.05, NONE, TrainingVariance(list(map(Variance.between_seeds, scores)), None)
    )
    assert_matches(ours, stats.ttest_ind(*scores, equal_var=False))


def test_without_variance_between_seeds_it_is_students_test_of_the_patients():
    differences = np.linspace(-0.1, 0.2, 12)
    patients = Variance.between_patients(differences.repeat(3), np.arange(12).repeat(3))
    ours = difference_of_methods(0.05, patients, TrainingVariance([NONE, NONE], None))
    assert_matches(ours, stats.ttest_1samp(differences, 0))


def test_identical_methods_dont_differ():
    assert difference_of_methods(0, NONE, TrainingVariance([NONE, NONE], NONE)).p_value == 1


def test_with_folds_alone_it_is_students_test_of_the_folds():
    differences = pd.Series([0.01, 0.05, np.nan, 0.08, 0.06])
    folds = Variance.between_folds(differences, pd.Series([20, 20, 0, 20, 20]))
    ours = difference_of_methods(0.05, NONE, TrainingVariance([], folds))
    assert_matches(ours, stats.ttest_1samp(differences.dropna(), 0))


def test_folds_of_unequal_sizes_have_fewer_degrees_of_freedom():
    folds = Variance.between_folds(pd.Series([0.0, 0, 0, 0, 1]), pd.Series([10, 10, 10, 10, 60]))
    # Without a small fold, the mean is 2/3; without the large one, it is 0.
    assert folds == pytest.approx((4 * np.var([2 / 3] * 4 + [0]), 1.5))


def test_folds_that_agree_by_chance_dont_narrow_the_interval_over_patients():
    differences = np.linspace(-0.1, 0.2, 12)
    patients = Variance.between_patients(differences, np.arange(12))
    assert_matches(
        difference_of_methods(0.05, patients, TrainingVariance([], NONE)),
        stats.ttest_1samp(differences, 0),
    )


def test_equal_differences_get_the_p_of_the_sign_test():
    difference = difference_of_methods(0.1, Variance(0, 9), TrainingVariance([NONE, NONE], NONE))
    assert difference.p_value == pytest.approx(stats.binomtest(10, 10).pvalue)
