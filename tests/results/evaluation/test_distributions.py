"""Calibration in a band, and generalised energy distance: known results."""

import itertools

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from quorum.metrics.calibration import measure_calibration
from quorum.metrics.energy_distance import energy_distance, iou_distances
from quorum.results.evaluation.distributions import band_around, bin_rows, count_bins

SHAPE = (20, 24, 24)


def slab(first, last):
    """Return a mask (z, y, x) of 10 x 10 voxels across, from x = `first` to before `last`."""
    mask = np.zeros(SHAPE, bool)
    mask[5:15, 5:15, first:last] = True
    return mask


def test_the_band_holds_the_masks_and_5_mm_around_them():
    readers = slab(10, 12).astype(np.uint8)
    # 5 mm are 5 voxels of 1 mm, or 2 of 2.5 mm.
    for spacing_mm, reach in ((1.0, 5), (2.5, 2)):
        window, band = band_around(readers, np.ones(SHAPE, bool), (spacing_mm,) * 3)
        whole = np.zeros(SHAPE, bool)
        whole[window] = band
        row = whole[10, 10]
        assert np.flatnonzero(row).tolist() == list(range(10 - reach, 12 + reach))


def test_the_band_has_only_covered_voxels():
    readers = slab(10, 12).astype(np.uint8)
    covered = np.zeros(SHAPE, bool)
    covered[:, :, :11] = True
    _, full_band = band_around(readers, np.ones(SHAPE, bool), spacing_mm=(1.0,) * 3)
    window, band = band_around(readers, covered, spacing_mm=(1.0,) * 3)
    assert np.array_equal(band, full_band & covered[window])
    assert 0 < band.sum() < full_band.sum()


def test_the_band_is_empty_without_masks():
    _, band = band_around(np.zeros(SHAPE, np.uint8), np.ones(SHAPE, bool), spacing_mm=(1.0,) * 3)
    assert band.sum() == 0


def test_calibration_of_known_voxels():
    share = np.array([0.0, 0.25, 0.5, 1.0])
    perfect = measure_calibration(share, share)
    assert (perfect.brier_band, perfect.bias_band) == (0, 0)
    high = measure_calibration(share + 0.1, share)
    assert high.brier_band == pytest.approx(0.01)
    assert high.bias_band == pytest.approx(0.1)
    assert np.isnan(measure_calibration([], []).brier_band)


def test_voxels_are_counted_and_averaged_by_bin_of_probability():
    """Five voxels, given by probability and by share of readers, fall into ten bins of 0.1."""
    bins = count_bins(np.array([0.0, 0.05, 0.1, 0.95, 1.0]), np.array([0, 0.5, 0.25, 1, 0.5]))
    assert bins[:, 0].tolist() == [2, 1, 0, 0, 0, 0, 0, 0, 0, 2]  # voxels per bin
    rows = bin_rows(bins)
    assert rows[0]["mean_probability"] == pytest.approx(0.025)
    assert rows[9]["mean_share"] == pytest.approx(0.75)
    assert np.isnan(rows[5]["mean_share"])
    assert [row["num_voxels"] for row in bin_rows(np.zeros((10, 3)))] == [0] * 10


def by_hand(samples, readers, *, with_itself):
    """Return the squared energy distance between two lists of masks, computed pair by pair.

    `with_itself` also pairs each mask with itself (the V-statistic).
    """

    def distance(a, b):
        return 1 - (a & b).sum() / (a | b).sum() if (a | b).any() else 0.0

    def within(masks):
        pairs = itertools.product(masks, masks) if with_itself else itertools.permutations(masks, 2)
        return np.mean([distance(a, b) for a, b in pairs])

    across = np.mean([distance(a, b) for a, b in itertools.product(samples, readers)])
    return 2 * across - within(samples) - within(readers)


@settings(max_examples=30, deadline=None)
@given(st.integers(2, 5), st.integers(2, 4), st.integers(0, 10**6))
def test_energy_distance_is_the_sum_over_pairs(num_samples, num_readers, seed):
    generator = np.random.default_rng(seed)
    # Random masks of 30 voxels. Each sampled mask has its own density, so some are nearly empty.
    samples = generator.random((num_samples, 30)) < generator.random((num_samples, 1))
    readers = generator.random((num_readers, 30)) < 0.4
    result = energy_distance(samples, readers)
    assert result.ged_squared == pytest.approx(
        by_hand(samples, readers, with_itself=True), abs=1e-6
    )
    distinct = by_hand(samples, readers, with_itself=False)
    assert result.ged_squared_distinct == pytest.approx(distinct, abs=1e-6)
    assert result.ged_squared >= -1e-6
    assert (result.num_samples, result.num_readers) == (num_samples, num_readers)


def test_energy_distance_of_known_masks():
    readers = np.array([[1, 1, 0, 0], [0, 1, 1, 0]], bool)  # IoU 1/3
    # GED² = 2 * mean distance across - mean within samples - mean within readers. The two masks are
    # 2/3 apart, so the mean is 1/3 if each is also paired with itself.
    same = energy_distance(readers, readers)
    assert same.ged_squared == pytest.approx(0)
    assert same.ged_squared_distinct == pytest.approx(2 * (1 / 3) - 2 * (2 / 3))
    assert same.readers_diversity == pytest.approx(2 / 3)
    single = energy_distance(readers[:1], readers)
    assert single.ged_squared == pytest.approx(2 * (1 / 3) - 0 - 1 / 3)
    assert np.isnan(single.ged_squared_distinct)
    empty = np.zeros((2, 4), bool)
    assert energy_distance(empty, empty).ged_squared == 0  # both empty is IoU 1
    assert iou_distances(empty, readers).tolist() == [[1, 1], [1, 1]]
