"""The generalised energy distance between a model's masks and its readers'."""

from dataclasses import dataclass

import numpy as np

from quorum.core.arrays import BoolArray, FloatArray


@dataclass(frozen=True)
class EnergyDistance:
    """The squared generalised energy distance between a model's masks and its readers'."""

    ged_squared: float
    """Over all ordered pairs, including a mask with itself (V-statistic)."""
    ged_squared_distinct: float
    """Over distinct pairs (U-statistic); nan with one sample or one reader."""
    samples_diversity: float
    """The mean distance between two of the model's masks."""
    readers_diversity: float
    """The mean distance between two readers."""
    num_samples: int
    num_readers: int


def energy_distance(samples: BoolArray, readers: BoolArray) -> EnergyDistance:
    """Return 2 E[d(S, Y)] - E[d(S, S')] - E[d(Y, Y')], with d = 1 - IoU.

    In `ged_squared`, the last two means include each mask's pair with itself. In
    `ged_squared_distinct` and the diversities they don't, so these need two masks, or are nan.

    Source: Kohl 2018, arXiv 1806.05034, equation 2 and its code (V-statistic); Szekely 2013.

    Args:
        samples: The model's masks S, at least one: (masks, voxels).
        readers: The readers' masks Y, likewise.
    """
    across = iou_distances(samples, readers).mean()
    within_samples = iou_distances(samples, samples)
    within_readers = iou_distances(readers, readers)
    samples_diversity = _mean_of_distinct_pairs(within_samples)
    readers_diversity = _mean_of_distinct_pairs(within_readers)
    return EnergyDistance(
        ged_squared=float(2 * across - (within_samples.mean() + within_readers.mean())),
        ged_squared_distinct=float(2 * across - (samples_diversity + readers_diversity)),
        samples_diversity=samples_diversity,
        readers_diversity=readers_diversity,
        num_samples=len(samples),
        num_readers=len(readers),
    )


def iou_distances(masks: BoolArray, others: BoolArray) -> FloatArray:
    """Return 1 - IoU of masks (m, voxels) with others (n, voxels): (m, n); 0 if both are empty."""
    distances = np.zeros((len(masks), len(others)))
    for row, column in np.ndindex(distances.shape):
        if union := np.count_nonzero(masks[row] | others[column]):
            distances[row, column] = 1.0 - np.count_nonzero(masks[row] & others[column]) / union
    return distances


def _mean_of_distinct_pairs(distances: FloatArray) -> float:
    """Return the mean of a square matrix without its diagonal, which is 0."""
    num_masks = len(distances)
    if num_masks < 2:
        return np.nan
    return float(distances.sum() / (num_masks * (num_masks - 1)))
