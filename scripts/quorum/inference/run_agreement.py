"""How well the masks of an ensemble's runs agree in one image, counted on the networks' device."""

import itertools
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from quorum.core.array_backend import ArrayBackend, DeviceArray, Tally
from quorum.core.arrays import BoolArray
from quorum.images.tiles import Tile
from quorum.inference.confidence import SoftDiceConfidence
from quorum.inference.description import SegmenterDescription
from quorum.inference.mask_rule import MaskRule
from quorum.metrics.overlap import dice_of_counts


class MasksByRun(NamedTuple):
    """One run's masks in a tile."""

    numbers: list[int]
    """The structures that may have a voxel."""
    inside: DeviceArray
    """Their masks: (number, z, y, x)."""


class RunAgreement:
    """Counts the voxels that the runs' masks share, tile by tile, without waiting for a GPU.

    Args:
        model: An ensemble of several runs.
        coverage: Where the image has data, (z, y, x) on the networks' grid.
        backend: The operations on the networks' outputs.
    """

    def __init__(
        self, model: SegmenterDescription, coverage: BoolArray, backend: ArrayBackend
    ) -> None:
        self._model = model
        self._backend = backend
        self._coverage = backend.from_numpy(coverage)
        runs, num_structures = range(model.num_runs), len(model.structures)
        self._rules = [MaskRule.of(model, run) for run in runs]
        self._confidences = [SoftDiceConfidence(num_structures, backend) for _ in runs]
        self._peaks = [Tally(num_structures, backend, np.maximum) for _ in runs]
        self._sizes = [Tally(num_structures, backend) for _ in runs]
        self._shared = {
            pair: Tally(num_structures, backend) for pair in itertools.combinations(runs, 2)
        }

    def add_run(self, run: int, tile: Tile) -> MasksByRun:
        """Add a run's probabilities in a tile on the networks' grid, and return its masks there."""
        backend, rule, probabilities = self._backend, self._rules[run], tile.probabilities
        # On a GPU, treating all structures takes less time than waiting to learn which are absent.
        if backend.gpu_bytes:
            candidates = rule.all_structures(probabilities)
        else:
            candidates = rule.candidates(probabilities, backend)
        masks = rule.masks_on_device(candidates, backend)
        if any(self._model.min_confidences.values()):
            self._confidences[run].add(tile, candidates, masks)
            self._peaks[run].add(range(len(probabilities)), backend.highest(probabilities))
        masks &= self._coverage[tile.box]
        self._sizes[run].add(candidates.numbers, backend.count(masks))
        return MasksByRun(candidates.numbers, masks)

    def compare(self, by_run: Sequence[MasksByRun]) -> None:
        """Add what the runs' masks in one tile share."""
        for (first, second), shared in self._shared.items():
            numbers = sorted({*by_run[first].numbers} & {*by_run[second].numbers})
            is_shared = self._only(numbers, by_run[first]) & self._only(numbers, by_run[second])
            shared.add(numbers, self._backend.count(is_shared))

    def by_structure(self) -> list[float | None]:
        """Return each structure's mean Dice of all pairs of runs.

        Two empty masks agree fully, and a mask that its run is wholly unsure of counts as empty.
        """
        is_sure = [self._is_sure(run) for run in range(self._model.num_runs)]
        sizes = [size.read() * counts for size, counts in zip(self._sizes, is_sure, strict=True)]
        dice = [
            dice_of_counts(
                shared.read() * is_sure[first] * is_sure[second],
                sizes[first] + sizes[second],
                if_empty=1,
            )
            for (first, second), shared in self._shared.items()
        ]
        return [round(float(value), 3) for value in np.mean(dice, axis=0)]

    def _only(self, numbers: list[int], masks: MasksByRun) -> DeviceArray:
        if numbers == masks.numbers:
            return masks.inside
        return self._backend.take(masks.inside, list(map(masks.numbers.index, numbers)))

    def _is_sure(self, run: int) -> BoolArray:
        model, peaks = self._model, self._peaks[run].read()
        is_unsure = [
            model.is_unsure(number, peaks[number] if model.is_lesion(number) else confidence)
            for number, confidence in enumerate(self._confidences[run].by_structure())
        ]
        return ~np.array(is_unsure, bool)
