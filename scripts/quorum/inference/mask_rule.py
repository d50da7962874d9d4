"""How probabilities become masks, on the network's device: interpolation, then the argmax."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np

from quorum.core.array_backend import NUMPY, ArrayBackend, DeviceArray
from quorum.core.arrays import BoolArray, FloatArray
from quorum.images.label_map import LabelMap, LabelMapBuilder, label_dtype
from quorum.images.mask import Mask
from quorum.images.tiles import Tile
from quorum.inference.description import SegmenterDescription
from quorum.inference.networks import require_finite


class MaskCandidates(NamedTuple):
    """The structures that may have a voxel in a part of an image."""

    numbers: list[int]
    probabilities: DeviceArray
    """Theirs: (candidate, z, y, x)."""
    background: DeviceArray | None
    """Its probability (z, y, x), after a softmax."""


class MaskRule(NamedTuple):
    """How probabilities become masks."""

    thresholds: FloatArray | None
    """The lowest probability inside each mask, (structure,).

    None after a softmax, where a structure has to beat the background, 1 minus the sum of all.
    """
    is_exclusive: bool
    """Whether a voxel only goes to the most probable structure."""

    @staticmethod
    def of(model: SegmenterDescription, run: int | None = None) -> MaskRule:
        """Return the rule of one run or, by default, of the ensemble, with the mean thresholds."""
        if model.thresholds is None:
            return MaskRule(None, is_exclusive=True)
        by_run = np.array(model.thresholds)
        thresholds = by_run.mean(axis=0) if run is None else by_run[run]
        return MaskRule(thresholds, model.legend.has_disjoint_labels)

    def label_map(self, probabilities: FloatArray, weights: Sequence[FloatArray]) -> LabelMap:
        """Return the masks of a whole image, on the grid that some `grid_weights` lead to.

        Args:
            probabilities: (structure, z, y, x).
            weights: With which they are interpolated first.

        Raises:
            InputError: If a probability is nan.
        """
        whole = Tile.whole(probabilities.astype(np.float32, copy=False), weights)
        builder = LabelMapBuilder(whole.shape_vox, len(probabilities))
        for tile in whole.split():
            for number, inside in self.masks(tile, self.candidates(tile.probabilities)):
                builder.add(Mask(whole.shape_vox, tile.box, inside), number)
        return builder.build()

    def all_structures(self, probabilities: DeviceArray) -> MaskCandidates:
        """Return every structure of the probabilities (structure, z, y, x) as a candidate."""
        background = 1 - probabilities.sum(0) if self.thresholds is None else None
        return MaskCandidates(list(range(len(probabilities))), probabilities, background)

    def candidates(
        self, probabilities: DeviceArray, backend: ArrayBackend = NUMPY
    ) -> MaskCandidates:
        """Return the structures that may have a voxel. Of a hundred, few do in any one tile.

        This waits for a GPU, and `all_structures` doesn't.

        Raises:
            InputError: If one of the probabilities (structure, z, y, x) is nan.
        """
        background = self.all_structures(probabilities).background
        highest = backend.to_numpy(backend.highest(probabilities))
        require_finite(highest)
        if background is None:
            lowest = self.thresholds
        else:
            # The most probable class has at least the mean probability of all classes.
            lowest = np.maximum(backend.to_numpy(background.min()), 1 / (len(probabilities) + 1))
        numbers = np.flatnonzero(highest >= lowest).tolist()
        return MaskCandidates(numbers, backend.take(probabilities, numbers), background)

    def masks(
        self, tile: Tile, candidates: MaskCandidates, backend: ArrayBackend = NUMPY
    ) -> Iterator[tuple[int, BoolArray]]:
        """Yield the number and the mask (z, y, x) in a tile's box of each of its candidates.

        One structure is interpolated at a time, so memory doesn't grow with their number. Only the
        label map leaves the device or, if structures may overlap, each mask.
        """
        if not candidates.numbers:
            return
        to_box = tile.interpolator(backend)
        structures = zip(candidates.numbers, map(to_box, candidates.probabilities), strict=True)
        if not self.is_exclusive:
            for number, probability in structures:
                yield number, backend.to_numpy(probability >= self._threshold(number))
            return

        labels = backend.zeros(tile.shape_vox, label_dtype(len(tile.probabilities) + 1))
        if candidates.background is None:
            to_beat = backend.zeros(tile.shape_vox)
        else:
            to_beat = to_box(candidates.background)
        for number, probability in structures:
            claim = probability
            if self.thresholds is not None:
                claim = probability * (probability >= self._threshold(number))
            backend.fill(labels, claim > to_beat, number + 1)
            to_beat = backend.maximum(to_beat, claim)
        labels = backend.to_numpy(labels)
        yield from ((number, labels == number + 1) for number in candidates.numbers)

    def masks_on_device(self, candidates: MaskCandidates, backend: ArrayBackend) -> DeviceArray:
        """Return all masks (candidate, z, y, x) at once, on the network's own grid.

        Unlike in `masks`, structures that are equally probable share a voxel.
        """
        claims = candidates.probabilities
        if self.thresholds is None:
            masks = claims > candidates.background
        else:
            thresholds = self.thresholds[candidates.numbers].astype(np.float32)
            masks = claims >= backend.from_numpy(thresholds.reshape(-1, 1, 1, 1))
        if self.is_exclusive and len(claims) > 1:
            if self.thresholds is not None:
                claims = claims * masks
            masks &= claims >= backend.highest_by_voxel(claims)
        return masks

    def _threshold(self, structure: int) -> float:
        assert self.thresholds is not None
        return float(self.thresholds[structure])
