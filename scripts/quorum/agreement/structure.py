"""All masks of one structure in one case, and their consensus."""

import functools
from collections.abc import Mapping, Sequence
from itertools import chain, combinations, product

import numpy as np

from quorum.agreement.consensus import majority_of_votes
from quorum.agreement.settings import Ties
from quorum.agreement.staple import PADDING_VOX, estimate_staple
from quorum.core.arrays import BoolArray, FloatArray
from quorum.images.geometry import Geometry, tight_box
from quorum.images.mask import Mask
from quorum.metrics.masks import GridMask, MaskPair


class StructureMasks:
    """The masks of readers and models, cropped to their common box. All arrays are (z, y, x).

    Args:
        readers: By name, the mask of each reader who annotated the structure; at least one.
        models: By name, each model's mask.
        geometry: The grid of all masks. One with a single slice is 2D.
        has_spacing: False if that grid is in pixels.
        coverage: The voxels that count, if some are to be ignored.
        repeats: By a reader's name, the masks of that reader's later readings.

    Attributes:
        readers: The readers' cropped masks.
        models: Those of the models.
        readings: By name, all masks of each reader or model, from the first on.
        coverage: The box's voxels that count; None for all.
        start: The index of the box's first voxel on the grid.
        votes: How many readers drew each voxel of the box.
    """

    def __init__(
        self,
        readers: Mapping[str, Mask],
        models: Mapping[str, Mask],
        geometry: Geometry,
        *,
        has_spacing: bool = True,
        coverage: BoolArray | None = None,
        repeats: Mapping[str, Sequence[Mask]] | None = None,
    ) -> None:
        repeats = repeats or {}
        self.geometry = geometry
        self.has_spacing = has_spacing
        self.is_2d = geometry.shape[0] == 1
        union = Mask.merge(
            geometry.shape, chain(readers.values(), models.values(), *repeats.values())
        )
        box = tuple(
            slice(max(side.start - PADDING_VOX, 0), min(side.stop + PADDING_VOX, length))
            for side, length in zip(union.box, geometry.shape, strict=True)
        )
        self.start = np.array([side.start for side in box])
        self.coverage = None if coverage is None else coverage[box]
        self.readers = {name: self.on_grid(mask.within(box)) for name, mask in readers.items()}
        self.models = {name: self.on_grid(mask.within(box)) for name, mask in models.items()}
        self.readings = {
            name: [first, *(self.on_grid(mask.within(box)) for mask in repeats.get(name, ()))]
            for name, first in (self.readers | self.models).items()
        }
        self.votes = np.zeros([side.stop - side.start for side in box], np.int16)
        for reader in self.readers.values():
            self.votes += reader.mask

    @property
    def spacing_mm(self) -> FloatArray:
        """The spacing along z, y and x. In 2D, z has 1, so that volumes are areas."""
        z_mm, y_mm, x_mm = self.geometry.spacing_mm
        return np.array([1.0 if self.is_2d else z_mm, y_mm, x_mm])

    def on_grid(self, mask: BoolArray) -> GridMask:
        """Return a mask of the box, ready to be measured."""
        return GridMask(mask, self.spacing_mm, coverage=self.coverage, is_2d=self.is_2d)

    def majority(self, ties: Ties) -> BoolArray:
        """Return the mask of the readers' majority."""
        return majority_of_votes(self.votes, len(self.readers), ties)

    @property
    def soft(self) -> FloatArray:
        """The share of the readers who drew each voxel."""
        return self.votes / np.float32(len(self.readers))

    @functools.cached_property
    def staple(self) -> FloatArray:
        """STAPLE's probability. Its box is the readers' own, so that models don't change it."""
        is_counted = np.zeros(self.votes.shape, bool)
        is_counted[tight_box(self.votes, margin=PADDING_VOX)] = True
        if self.coverage is not None:
            is_counted &= self.coverage
        probability = np.zeros(self.votes.shape, np.float32)
        if self.votes.any():
            masks = [reader.mask[is_counted] for reader in self.readers.values()]
            probability[is_counted] = estimate_staple(masks)
        probability[self.votes == 0] = 0
        return probability

    @functools.cached_property
    def pairs(self) -> dict[tuple[str, str], list[MaskPair]]:
        """By their names, each two readers, and each model with each reader.

        There is a pair for every combination of their readings. That of the first ones is first.
        """
        names = [*combinations(self.readers, 2), *product(self.models, self.readers)]
        return {
            (a, b): [MaskPair(*masks) for masks in product(self.readings[a], self.readings[b])]
            for a, b in names
        }
