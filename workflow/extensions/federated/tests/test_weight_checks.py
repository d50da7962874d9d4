"""Which starting weights and updates the server refuses."""

import numpy as np
import pytest

from quorum_federated.weight_checks import find_wrong_starts, find_wrong_updates

WEIGHTS = np.random.default_rng(0).normal(size=100).astype(np.float32)


@pytest.mark.parametrize("factor", [np.nan, np.inf, 1e30, 0])
def test_an_impossible_start_is_refused_even_among_two_sites(factor):
    assert list(find_wrong_starts({"a": WEIGHTS * factor, "b": WEIGHTS})) == ["a"]


@pytest.mark.parametrize("odd", [WEIGHTS[1:], WEIGHTS * 5, -WEIGHTS])
def test_a_start_needs_a_majority(odd):
    assert list(find_wrong_starts({"a": odd, "b": WEIGHTS, "c": WEIGHTS + 1e-6})) == ["a"]
    assert list(find_wrong_starts({"a": odd, "b": WEIGHTS})) == ["a", "b"]


@pytest.mark.parametrize("factor", [-9.9, -1, 0, 2, 9.9, 11, np.nan])
def test_an_update_that_no_training_gives_is_refused(factor):
    assert list(find_wrong_updates({"a": WEIGHTS * factor, "b": WEIGHTS + 0.1}, WEIGHTS)) == ["a"]
