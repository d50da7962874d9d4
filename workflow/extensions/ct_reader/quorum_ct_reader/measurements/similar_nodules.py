"""Explain a nodule's ratings by the most similar ones that the model learned from."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from quorum.chest.rating_scales import RatedNodule

# ASSUME: three examples say more than one and still fit in a sentence (choice).
_NUM_SIMILAR = 3
# A rating that hardly varies among the known nodules mustn't dominate the distance.
_MIN_SPREAD = 0.1


class SimilarNodules(NamedTuple):
    """Known nodules that are like a new one, the most similar first."""

    sample_ids: list[str]
    suspicion: list[str]
    """Each one's ratings of malignancy, such as `4,5,4`."""


def most_similar(
    known: Sequence[RatedNodule], ratings: ArrayLike, volume_mm3: float
) -> SimilarNodules:
    """Return the known nodules nearest to one with these nine mean ratings and this volume.

    The distance is Euclidean, over the nine ratings and the log volume, each divided by its
    standard deviation among the known nodules.
    """
    known_ratings = [nodule.mean_ratings for nodule in known]
    known_sizes = np.log([max(nodule.volume_mm3, 1) for nodule in known])
    known_points = np.column_stack([known_ratings, known_sizes])
    point = np.append(ratings, np.log(max(volume_mm3, 1)))
    offsets = (known_points - point) / np.maximum(known_points.std(axis=0), _MIN_SPREAD)
    nearest = np.argsort((offsets**2).sum(1), kind="stable")[:_NUM_SIMILAR]
    return SimilarNodules(
        sample_ids=[known[index].sample_id for index in nearest],
        suspicion=[known[index].suspicion for index in nearest],
    )
