"""The baseline for whole images: the average training mask, which ignores the image.

It is the counterpart of a classifier's majority-class baseline. Every image is stretched to
one grid of points, so a structure that is always in the same place gets a high Dice.
"""

from collections.abc import Sequence

import numpy as np

from quorum.config.types import Consensus
from quorum.core.arrays import BoolArray, FloatArray
from quorum.data.samples.shards import SampleSet
from quorum.metrics.overlap import dice_of_counts

# ASSUME: 40 masks at 32,768 points are enough for an average shape (choice).
_MAX_MASKS = 40
_GRID_3D = (32, 32, 32)
_GRID_2D = (1, 181, 181)
_LEVELS = np.linspace(0.05, 1, 20)


class AverageMask:
    """Each structure's mean training mask, at the threshold that gives these masks the best Dice.

    Args:
        samples: Whole images.
        training: The indices of those to learn from. At most `_MAX_MASKS` are read.
        consensus: How the readers' masks are combined.
    """

    def __init__(self, samples: SampleSet, training: Sequence[int], consensus: Consensus) -> None:
        self._samples = samples
        self._consensus = consensus
        step = -(-len(training) // _MAX_MASKS)
        masks = np.stack([self._at_points(index) for index in training[::step]], axis=1)
        self._masks = np.stack([_threshold_mean(of_structure) for of_structure in masks])

    def dice(self, index: int) -> FloatArray:
        """Return a sample's Dice at the grid's points: (structure,); 0 if none is in its mask."""
        return _dice(self._masks, self._at_points(index))

    def _at_points(self, index: int) -> BoolArray:
        """Return a sample's consensus at the grid's points: (structure, point)."""
        label_map = self._samples.native_masks(index).consensus_map(self._consensus)
        grid = _GRID_2D if self._samples.shape_vox[0] == 1 else _GRID_3D
        voxels = [
            ((np.arange(num_points) + 0.5) * length / num_points).astype(int)
            for num_points, length in zip(grid, label_map.shape, strict=True)
        ]
        values = label_map.values[np.ix_(*voxels)].ravel()
        return np.asarray(label_map.table[values].T > 0)


def _threshold_mean(masks: BoolArray) -> BoolArray:
    """Return the mean of masks (sample, point) at the threshold that overlaps them best."""
    mean = masks.mean(axis=0)
    is_ever_inside = mean > 0
    candidates = mean >= _LEVELS[:, None] * max(mean.max(), np.finfo(float).eps)
    inside = masks[:, is_ever_inside]
    best: BoolArray = max(candidates, key=lambda mask: _dice(mask[is_ever_inside], inside).sum())
    return best


def _dice(first: BoolArray, second: BoolArray) -> FloatArray:
    """Return the Dice along the last axis; 0 for two empty masks."""
    sizes = first.sum(axis=-1) + second.sum(axis=-1)
    return dice_of_counts((first & second).sum(axis=-1), sizes, if_empty=0)
