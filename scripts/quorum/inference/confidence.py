"""A model's confidence in its masks: the soft Dice confidence, 2 Σ p·m / (Σ p + Σ m).

It is the Dice between a structure's probability p and the mask m that is made from it. It ranks
results, but doesn't estimate their true Dice: a network can be sure of a wrong mask.

Source: Borges 2024 (arXiv 2402.10665).
"""

from quorum.core.array_backend import ArrayBackend, DeviceArray, Tally
from quorum.images.tiles import Tile
from quorum.inference.mask_rule import MaskCandidates
from quorum.metrics.overlap import dice_of_counts


class SoftDiceConfidence:
    """Adds up one image's confidence tile by tile, on the network's grid and device."""

    def __init__(self, num_structures: int, backend: ArrayBackend) -> None:
        self._backend = backend
        self._shared = Tally(num_structures, backend)
        self._total = Tally(num_structures, backend)

    def add(self, tile: Tile, candidates: MaskCandidates, masks: DeviceArray) -> None:
        """Add a tile, with its candidates and their `MaskRule.masks_on_device`."""
        probabilities, weights = tile.probabilities, tile.voxel_weights(self._backend)
        by_voxel = probabilities.reshape(len(probabilities), -1)
        self._total.add(range(len(probabilities)), by_voxel @ weights.reshape(-1))
        if candidates.numbers:
            inside = masks * weights
            self._total.add(candidates.numbers, inside.sum((1, 2, 3)))
            inside *= candidates.probabilities
            self._shared.add(candidates.numbers, inside.sum((1, 2, 3)))

    def by_structure(self) -> list[float]:
        """Return each structure's confidence, from 0 to 1. That of an empty mask is 0."""
        confidences = dice_of_counts(self._shared.read(), self._total.read(), if_empty=0)
        return [round(float(confidence), 3) for confidence in confidences]
