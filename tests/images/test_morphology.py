"""Dilation and erosion equal SciPy's."""

import numpy as np
import pytest
from scipy import ndimage

from quorum.images.morphology import dilate, erode


@pytest.mark.parametrize("steps", [1, 2, 4])
@pytest.mark.parametrize("shape", [(9, 12, 14), (1, 12, 14)])
def test_the_results_are_those_of_scipy(shape, steps):
    specks = np.random.default_rng(0).random(shape) < 0.01
    assert specks.any()
    assert (dilate(specks, steps) == ndimage.binary_dilation(specks, iterations=steps)).all()
    eroded = ndimage.binary_erosion(~specks, iterations=steps, border_value=1)
    assert (erode(~specks, steps) == eroded).all()
