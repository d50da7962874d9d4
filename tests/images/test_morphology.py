"""Dilation and erosion equal SciPy's."""

import numpy as np
import pytest
from scipy import ndimage

from quorum.images.morphology import dilate, dilate_by_ball, erode, maximum_in_cube


@pytest.mark.parametrize("steps", [1, 2, 4])
@pytest.mark.parametrize("shape", [(9, 12, 14), (1, 12, 14)])
def test_the_results_are_those_of_scipy(shape, steps):
    specks = np.random.default_rng(0).random(shape) < 0.01
    assert specks.any()
    assert (dilate(specks, steps) == ndimage.binary_dilation(specks, iterations=steps)).all()
    eroded = ndimage.binary_erosion(~specks, iterations=steps, border_value=1)
    assert (erode(~specks, steps) == eroded).all()


@pytest.mark.parametrize("shape", [(9, 12, 14), (1, 2, 14)])
def test_the_maximum_in_a_cube_is_scipys(shape):
    values = np.random.default_rng(0).normal(size=shape)
    assert np.array_equal(maximum_in_cube(values, radius=2), ndimage.maximum_filter(values, 5))


@pytest.mark.parametrize("spacing_mm", [(4.0, 4.0, 4.0), (5.0, 3.0, 4.4)])
def test_a_ball_reaches_as_far_as_scipys_distances(spacing_mm):
    mask = np.random.default_rng(0).random((12, 14, 16)) < 0.005
    expected = ndimage.distance_transform_edt(~mask, sampling=spacing_mm) <= 12
    assert np.array_equal(dilate_by_ball(mask, 12, spacing_mm), expected)
