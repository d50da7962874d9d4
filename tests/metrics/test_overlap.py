"""The one Dice coefficient."""

import numpy as np
import pytest
from scipy.spatial import distance

from quorum.metrics.overlap import dice, dice_of_counts


def test_dice_is_one_minus_scipys_dissimilarity():
    first, second = np.random.default_rng(0).random((2, 500)) < 0.3
    assert dice(first, second, if_empty=0) == pytest.approx(1 - distance.dice(first, second))


@pytest.mark.parametrize("if_empty", [0, 1, np.nan])
def test_only_two_empty_masks_get_the_callers_answer(if_empty):
    dices = dice_of_counts([0, 0, 2], [0, 5, 8], if_empty=if_empty)
    np.testing.assert_array_equal(dices, [if_empty, 0, 0.5])
