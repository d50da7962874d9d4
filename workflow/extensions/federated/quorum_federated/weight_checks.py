"""Which weights from another machine can't be the result of the agreed training."""

from collections.abc import Mapping

import numpy as np

from quorum.core.errors import InputError
from quorum_federated.averaging import WeightVector

# ASSUME: weights this many times longer than other sites' are a fault or an attack (choice).
MAX_NORM_RATIO = 10.0
# ASSUME: training moves weights up and down, so most don't grow by half in a round (choice).
_MAX_MEDIAN_GROWTH = 1.5
# Far above any weight, and also above batch normalisation's variances and counters.
_MAX_MAGNITUDE = 1e12
# Starting weights share one seed. They differ by rounding, and where a task sets some from data.
_MAX_RELATIVE_START_DISTANCE = 0.5


def is_bounded(weights: WeightVector) -> bool:
    """Return whether all weights are finite, and none is huge."""
    return bool(np.all(np.abs(weights) < _MAX_MAGNITUDE))


def find_wrong_starts(starts: Mapping[str, WeightVector]) -> dict[str, InputError]:
    """Return an error for each site whose starting weights are unbounded, all 0, or unusual.

    If there is no majority, nobody can tell who is right, and every site gets an error.
    """
    possible = {name: start for name, start in starts.items() if is_bounded(start) and start.any()}

    def has_majority(weights: WeightVector) -> bool:
        num_alike = sum(_are_alike(weights, other) for other in possible.values())
        return num_alike > len(possible) / 2

    return {
        name: InputError(
            f"the site {name} starts the federated training from a network that is faulty or "
            f"unlike the other sites': {len(weights)} weights of length {_norm(weights):.3g} "
            "(their Euclidean norm)",
            "finite weights, whose number and length are like those of most sites",
            "give all sites the same version of Quorum, and images with the same channels",
        )
        for name, weights in starts.items()
        if name not in possible or not has_majority(weights)
    }


def find_wrong_updates(
    trained: Mapping[str, WeightVector], global_weights: WeightVector
) -> dict[str, InputError]:
    """Return an error for each site whose weights can't be the result of a round.

    Such weights are too many or too few, aren't finite, or have a norm above `MAX_NORM_RATIO` times
    the usual one: the global weights' norm or about the sites' median, whichever is larger. Nor can
    a round turn the weights against those that it began with, or multiply most of them.
    """
    norms = {name: _norm(weights) for name, weights in trained.items()}
    finite_norms = sorted(norm for norm in norms.values() if np.isfinite(norm))
    # The median is taken as the largest of the lower half, and as 0 for a single site. So a site
    # can't raise its own limit by sending huge weights.
    lower_half = finite_norms[: len(finite_norms) // 2]
    median_norm = max(lower_half, default=0.0)
    usual_norm = max(_norm(global_weights), median_norm)

    faults = {}
    for name, weights in trained.items():
        # This is also false if a number isn't finite.
        has_usual_norm = norms[name] <= MAX_NORM_RATIO * usual_norm
        if len(weights) != len(global_weights) or not has_usual_norm:
            faults[name] = InputError(
                f"the site {name} sent an implausible network to the federated training's server: "
                f"{len(weights)} weights of length {norms[name]:.3g} (their Euclidean norm)",
                f"{len(global_weights)} finite weights, with a length like that of the other "
                f"sites' ({usual_norm:.3g})",
                "ask that site to check its images for faults that could make a training diverge",
            )
        elif weights.astype(np.float64) @ global_weights <= 0:
            faults[name] = InputError(
                f"in the federated training, {name} sent weights that point away from the global "
                "ones (the shared model that it started this round from)",
                "weights that differ only a little from the shared model's, as after a few steps "
                "of training",
                "ask that site to check its images, and that it has the same version of Quorum "
                "as the server",
            )
        elif (growth := _median_growth(weights, global_weights)) > _MAX_MEDIAN_GROWTH:
            faults[name] = InputError(
                f"in the federated training, {name} sent weights that are {growth:.3g} times the "
                "global ones (the shared model that it started this round from)",
                "weights that differ only a little from the shared model's, as after a few steps "
                "of training",
                "ask that site to check its images, and that it has the same version of Quorum "
                "as the server",
            )
    return faults


def _median_growth(weights: WeightVector, earlier: WeightVector) -> float:
    # Unlike the norm, the median ignores batch normalisation's few but growing counters.
    is_set = earlier != 0
    return float(np.median(weights[is_set] / earlier[is_set].astype(np.float64)))


def _are_alike(first: WeightVector, second: WeightVector) -> bool:
    if len(first) != len(second):
        return False
    return _norm(first - second) <= _MAX_RELATIVE_START_DISTANCE * _norm(first)


def _norm(weights: WeightVector) -> float:
    return float(np.linalg.norm(weights.astype(np.float64)))
