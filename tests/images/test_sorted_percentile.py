"""The percentile by which MR is scaled is NumPy's."""

import numpy as np
import pytest

from quorum.images.intensities import sorted_percentile


@pytest.mark.parametrize("num_values", [1, 2, 1001])
@pytest.mark.parametrize("percent", [0, 0.5, 50, 99.5, 100])
def test_the_percentile_of_sorted_values_is_numpys(num_values, percent):
    values = np.sort(np.random.default_rng(0).normal(size=num_values))
    assert sorted_percentile(values, percent) == pytest.approx(np.percentile(values, percent))
