"""Intervals of proportions and AUROCs hold in small samples, and respect patients."""

import numpy as np
import pytest
from scipy.special import ndtri
from scipy.stats import binomtest

from quorum.metrics.bootstrap import Bootstrap
from quorum.metrics.intervals import estimate_auc, proportion


@pytest.mark.parametrize("num_hits", [0, 1, 17, 39, 40])
@pytest.mark.parametrize("num_copies", [1, 3])
def test_a_proportion_has_the_clopper_pearson_interval_of_its_patients(num_hits, num_copies):
    patients = np.arange(40).repeat(num_copies)
    share = proportion(patients < num_hits, patients)
    assert (share.low, share.high) == pytest.approx(binomtest(num_hits, 40).proportion_ci())


@pytest.mark.parametrize("num_patients", [5, 10, 13, 40])
def test_one_more_hit_raises_the_lower_limit(num_patients):
    images = np.arange(40)
    for patients in (images % num_patients, np.sort(images % num_patients)):
        limits = [proportion(images < num_hits, patients).low for num_hits in range(41)]
        assert (np.diff(limits) > 0).all()


def test_many_images_of_four_patients_give_no_interval():
    share = proportion([1, 0, np.nan] * 40, np.arange(120) % 4)
    assert (share.value, share.num_samples, share.num_patients) == (0.5, 80, 4)
    assert np.isnan([share.low, share.high]).all()


@pytest.mark.parametrize("images_per_patient", [1, 4])
def test_the_interval_of_an_auroc_covers_with_five_positive_patients(images_per_patient):
    generator = np.random.default_rng(0)
    patients = np.arange(65).repeat(images_per_patient)
    is_positive = patients < 5
    areas = []
    for _ in range(200):
        scores = 0.8 * generator.normal(size=65)[patients] + generator.normal(0, 0.6, len(patients))
        scores += is_positive * 2**0.5 * ndtri(0.9)
        areas.append(estimate_auc(scores, is_positive, patients, Bootstrap(200)))
    assert np.mean([area.low <= 0.9 <= area.high for area in areas]) >= 0.93


def test_with_many_patients_the_interval_of_an_auroc_is_delongs():
    is_positive = np.arange(1000) < 400
    scores = np.random.default_rng(0).normal(size=1000) + is_positive
    wins = scores[is_positive, None] > scores[~is_positive]
    error = np.sqrt(wins.mean(1).var() / 400 + wins.mean(0).var() / 600)
    area = estimate_auc(scores, is_positive, np.arange(1000), Bootstrap())
    expected = wins.mean() + np.array([-1.96, 1.96]) * error
    assert [area.low, area.high] == pytest.approx(expected, abs=0.003)
