"""A model's confidence in its masks: the soft Dice confidence, 2 Σ p·m / (Σ p + Σ m).

It is the Dice between a structure's probability p and the mask m that is made from it. It ranks
results, but doesn't estimate their true Dice: a network can be sure of a wrong mask.

Source: Borges 2024 (arXiv 2402.10665).
"""

from collections.abc import Iterator

import numpy as np

from quorum.core.array_backend import ArrayBackend, DeviceArray
from quorum.core.arrays import FloatArray
from quorum.images.sliding_windows import Tile
from quorum.metrics.overlap import dice_of_counts


class SoftDiceConfidence:
    """Adds up one image's confidence tile by tile, on the network's grid and device.

    Args:
        num_structures: How many the model has.
        thresholds: As in `MaskRule`: the lowest probability in each mask; None after a softmax.
        is_exclusive: Whether a voxel only goes to the most probable structure.

    Attributes:
        peaks: Each structure's highest probability so far: (structure,).
    """

    def __init__(
        self, num_structures: int, thresholds: FloatArray | None, *, is_exclusive: bool
    ) -> None:
        self._thresholds = thresholds
        self._is_exclusive = is_exclusive
        self._shared = np.zeros(num_structures)
        self._total = np.zeros(num_structures)
        self.peaks = np.zeros(num_structures)

    def add(self, tile: Tile, backend: ArrayBackend) -> None:
        """Add a tile, given the operations on its probabilities."""
        probabilities = tile.probabilities
        # Neighbouring tiles share voxels, so each counts by its weight in this tile's result.
        along_z, along_y, along_x = (matrix.sum(0, np.float32) for matrix in tile.weights)
        weights = backend.to_device_of(
            probabilities, along_z[:, None, None] * along_y[:, None] * along_x
        )
        by_voxel = probabilities.reshape(len(probabilities), -1)
        self._total += backend.to_numpy(by_voxel @ weights.reshape(-1))
        highest = backend.highest(probabilities)
        self.peaks = np.maximum(self.peaks, highest)
        for number, mask in self._masks(probabilities, highest, backend):
            weights_inside = weights * mask
            self._total[number] += float(weights_inside.sum())
            self._shared[number] += float((weights_inside * probabilities[number]).sum())

    def by_structure(self) -> list[float]:
        """Return each structure's confidence, from 0 to 1. That of an empty mask is 0."""
        confidences = dice_of_counts(self._shared, self._total, if_empty=0)
        return [round(float(confidence), 3) for confidence in confidences]

    def _masks(
        self, probabilities: DeviceArray, highest: FloatArray, backend: ArrayBackend
    ) -> Iterator[tuple[int, DeviceArray]]:
        """Yield the number and the mask (z, y, x) of each structure that may have a voxel."""
        thresholds = self._thresholds
        # After a softmax, the winner has at least the mean probability of all classes.
        lowest = 1 / (len(probabilities) + 1) if thresholds is None else thresholds
        candidates = np.flatnonzero(highest >= lowest).tolist()
        if not candidates:
            return
        background = 1 - probabilities.sum(0)
        to_reach = backend.highest_by_voxel(probabilities) if self._is_exclusive else 0
        for number in candidates:
            probability = probabilities[number]
            limit = background if thresholds is None else float(thresholds[number])
            yield number, (probability >= limit) & (probability >= to_reach)
