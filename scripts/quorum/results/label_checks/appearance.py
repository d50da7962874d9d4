"""Compare a mask with those of the other cases, without a model, which may have learned its fault.

A structure's appearance is its place among the case's structures, its size and its intensity.
"""

import itertools
from dataclasses import dataclass
from typing import Self

import numpy as np

from quorum.core.arrays import FloatArray
from quorum.results.label_checks.comparison import MasksBesideModel
from quorum.results.label_checks.suspicion import median_and_spread

FEATURES = ("place",) * 3 + ("size", "intensity")
"""What each column of `measure_appearance` describes."""

# ASSUME: structures vary by at least a tenth of their diameter in place, a fifth in size, and a
# tenth of the image's standard deviation in intensity, however alike most cases are (choice).
_MIN_SPREAD_OF_DIAMETER = 0.1
_MIN_SPREAD_OF_LOG_SIZE = 0.2
_MIN_SPREAD_OF_INTENSITY = 0.1
# ASSUME: two labels are swapped if both are this many standard deviations from the usual, and
# neither is once they are exchanged (tuned on hippocampi and BTCV).
_SWAPPED_SD = 4


def measure_appearance(case: MasksBesideModel) -> FloatArray:
    """Return each structure's `FEATURES`, (structure, 5); nan where it has none.

    Places are counted from the median of all structures' centroids, which no swap changes. Sizes
    are logarithms. Intensities are z-scores within the image's first channel.
    """
    features = np.full((len(case.drawn), len(FEATURES)), np.nan)
    numbers = [number for number, mask in enumerate(case.drawn) if mask.num_voxels]
    if case.image is None or case.is_sparse or not numbers:
        return features
    channel = case.image[0]
    mean, deviation = channel.mean(dtype=float), channel.std(dtype=np.float32) or 1
    voxel_size = np.linalg.norm(case.steps, axis=1)[np.greater(case.shape, 1)].prod()
    for number in numbers:
        mask = case.drawn[number]
        intensity = (channel[mask.box][mask.inside].mean(dtype=float) - mean) / deviation
        log_size = np.log(mask.num_voxels * voxel_size)
        features[number] = *mask.center_vox @ case.steps, log_size, intensity
    places = features[:, :3]
    places -= np.nanmedian(places, axis=0) if len(numbers) > 1 else np.nan
    return features


@dataclass(frozen=True)
class UsualAppearance:
    """The median and the spread of each structure's `FEATURES`: (structure, 5)."""

    median: FloatArray
    spread: FloatArray

    @classmethod
    def of(cls, appearances: FloatArray, num_axes: int) -> Self:
        """Return what is usual in some cases (case, structure, 5) with two or three axes."""
        median, spread = median_and_spread(appearances)
        diameter = np.exp(median[:, FEATURES.index("size")] / num_axes)
        floor = np.empty_like(spread)
        floor[:, :3] = _MIN_SPREAD_OF_DIAMETER * diameter[:, None]
        floor[:, 3:] = _MIN_SPREAD_OF_LOG_SIZE, _MIN_SPREAD_OF_INTENSITY
        return cls(median, np.maximum(spread, floor))

    def deviations(self, appearance: FloatArray) -> FloatArray:
        """Return how many standard deviations each feature is from the usual; 0 if unknown."""
        deviations: FloatArray = np.nan_to_num(abs(appearance - self.median) / self.spread)
        return deviations

    def swapped_pairs(self, appearance: FloatArray) -> list[tuple[int, int]]:
        """Return the pairs of structures that look like each other, and not like themselves."""
        unusual = np.flatnonzero(self.deviations(appearance).max(axis=1) >= _SWAPPED_SD).tolist()
        pairs = []
        for a, b in itertools.combinations(unusual, 2):
            exchanged = appearance.copy()
            exchanged[[a, b]] = appearance[[b, a]]
            if self.deviations(exchanged)[[a, b]].max() < _SWAPPED_SD:
                pairs.append((a, b))
        return pairs
