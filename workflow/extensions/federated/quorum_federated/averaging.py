"""The global weights of the next round: the same arithmetic on one machine and between several.

Source: McMahan 2017 (arXiv 1602.05629); Chang 2018 (10.1093/jamia/ocy017) for `in_turn`.
"""

from collections.abc import Callable, Mapping
from typing import TypeAlias

import numpy as np
from numpy.typing import NDArray

WeightVector: TypeAlias = NDArray[np.float32]
"""All that sites share, as one vector: a network's weights and their moving average."""

TrainSites: TypeAlias = Callable[[list[str], WeightVector], dict[str, WeightVector]]
"""Lets the named sites train from the global weights; returns the weights of those that did."""


def next_weights(
    train: TrainSites, weights: WeightVector, counts: Mapping[str, int], *, in_turn: bool
) -> WeightVector:
    """Return the global weights after one round.

    Args:
        train: Trains at some of the sites.
        weights: The global weights before the round.
        counts: Each site's number of training samples, its weight in the mean.
        in_turn: Whether each site goes on from the one before, instead of all from `weights`.
    """
    # The sites of one turn train from the same weights. A turn in which none trains is skipped.
    turns = [[site] for site in counts] if in_turn else [list(counts)]
    for sites in turns:
        if trained := train(sites, weights):
            weights = _weighted_mean(trained, counts)
    return weights


def _weighted_mean(trained: Mapping[str, WeightVector], counts: Mapping[str, int]) -> WeightVector:
    """Return the mean of the sites' weights, in which each counts by its number of samples."""
    total = sum(counts[site] for site in trained)
    mean = np.zeros_like(next(iter(trained.values())), dtype=np.float64)
    for site, site_weights in trained.items():
        mean += site_weights * np.float64(counts[site] / total)
    return mean.astype(np.float32)
