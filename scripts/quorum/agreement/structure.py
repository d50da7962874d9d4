"""All masks of one structure in one case."""

import functools
from collections.abc import Mapping
from itertools import chain

import numpy as np

from quorum.agreement.settings import BOTH_TIES
from quorum.agreement.voting import majority_of_votes
from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.images.geometry import Geometry
from quorum.images.legend import Legend
from quorum.images.mask import Mask
from quorum.images.orientation import upright_orientation
from quorum.images.shape_average import combine_pair
from quorum.metrics.masks import GridMask, MaskPair

# The box has this margin, so that surfaces and pictures don't end at the masks.
_MARGIN_VOX = 8


class StructureMasks:
    """The masks of readers and models, cropped to their common box. All arrays are (z, y, x).

    Args:
        readings: By name, the mask of each reading of the structure; at least one.
        models: By name, each model's mask.
        geometry: The grid of all masks. One with a single slice is 2D.
        legend: It numbers the readings, and knows the repeated ones. Without it, they are those of
            different readers, in order.
        aliases: What each reader is called instead, if they don't keep their names.
        has_spacing: False if that grid is in pixels.
        coverage: The voxels that count, if some are to be ignored. Where they end inside the
            image, a mask has no surface.
        stored: References that are given: a phantom's `latent` shape, and the `consensus`. That
            may depend on the image's other structures, so it is made for all of them together.
        drawn_slices: For an uneven series, the index along z of each slice that readers saw.

    Attributes:
        readings: By a reader's name, all of that reader's cropped masks.
        readers: The first of each. Later readings aren't further opinions.
        whole_readers: The same before they were cropped; likewise for the models and the coverage.
        numbers: Their numbers in the legend, from 1.
        by_number: Every reading's cropped mask, by its number in the legend.
        models: The models' cropped masks.
        coverage: The box's voxels that count.
        start: The index of the box's first voxel on the grid.
        votes: How many readers drew each voxel of the box.
    """

    def __init__(
        self,
        readings: Mapping[str, Mask],
        models: Mapping[str, Mask],
        geometry: Geometry,
        *,
        legend: Legend | None = None,
        aliases: Mapping[str, str] | None = None,
        has_spacing: bool = True,
        coverage: BoolArray | None = None,
        stored: Mapping[str, Mask] | None = None,
        drawn_slices: IntArray | None = None,
    ) -> None:
        stored = stored or {}
        self.geometry = geometry
        self.has_spacing = has_spacing
        self._slice_axis = upright_orientation(geometry).order[0]
        self.is_2d = geometry.shape[self._slice_axis] == 1
        self.whole_models = models
        self.whole_coverage = coverage
        all_masks = chain(readings.values(), models.values(), stored.values())
        union = Mask.merge(geometry.shape, all_masks)
        self._box = box = tuple(
            slice(max(side.start - _MARGIN_VOX, 0), min(side.stop + _MARGIN_VOX, length))
            for side, length in zip(union.box, geometry.shape, strict=True)
        )
        self.start = np.array([side.start for side in box])
        if drawn_slices is not None:
            is_in_box = (box[0].start <= drawn_slices) & (drawn_slices < box[0].stop)
            drawn_slices = drawn_slices[is_in_box] - box[0].start
        self._drawn_slices = drawn_slices
        self.votes = np.zeros([side.stop - side.start for side in box], np.int16)
        self.coverage = np.ones(self.votes.shape, bool) if coverage is None else coverage[box]
        # Equal masks share their surfaces, and equal pairs their distances.
        self._distinct: list[GridMask] = []
        self.pair = functools.cache(MaskPair)
        self.models = {name: self.on_grid(mask.within(box)) for name, mask in models.items()}
        self.stored = {name: self.on_grid(mask.within(box)) for name, mask in stored.items()}

        legend = legend or Legend(readers=tuple(readings))
        self.readings: dict[str, list[GridMask]] = {}
        self.whole_readers: dict[str, Mask] = {}
        self.numbers: dict[str, int] = {}
        self.by_number: dict[int, GridMask] = {}
        for name, mask in readings.items():
            reader = aliases[legend.reader_of(name)] if aliases else legend.reader_of(name)
            number = legend.reader_number(name)
            self.by_number[number] = self.on_grid(mask.within(box))
            self.readings.setdefault(reader, []).append(self.by_number[number])
            self.whole_readers.setdefault(reader, mask)
            self.numbers.setdefault(reader, number)
        self.readers = {reader: first for reader, (first, *_) in self.readings.items()}
        for first in self.readers.values():
            self.votes += first.mask

    @property
    def spacing_mm(self) -> FloatArray:
        """The spacing along z, y and x. In 2D, it is 1 across the slice: volumes are areas."""
        spacing_mm = np.array(self.geometry.spacing_mm, float)
        if self.is_2d:
            spacing_mm[self._slice_axis] = 1
        return spacing_mm

    @property
    def is_absent(self) -> bool:
        """Whether no reader marked the structure."""
        return not any(reading.num_voxels for reading in self.by_number.values())

    def uncropped(self, mask: GridMask) -> Mask:
        """Return a mask of the box on the whole grid."""
        return Mask(self.geometry.shape, self._box, mask.mask).tightened()

    def others(self) -> dict[str, list[GridMask]]:
        """Return the majority without each reader, by each rule for ties; none for one reader."""
        num_others = len(self.readers) - 1
        return {
            reader: [
                self.on_grid(majority_of_votes(self.votes - left_out.mask, num_others, rule))
                for rule in BOTH_TIES
            ]
            for reader, left_out in self.readers.items()
            if num_others
        }

    def volumes(self) -> dict[str, float]:
        """Return the volume that any reader segmented, and that all did."""
        voxel_mm3 = float(self.spacing_mm.prod())
        return {
            "volume_any_mm3": int(np.count_nonzero(self.votes)) * voxel_mm3,
            "volume_all_mm3": int(np.count_nonzero(self.votes == len(self.readers))) * voxel_mm3,
        }

    def majority_mm3(self) -> float:
        """Return the volume that at least half segmented or, for two readers, of `combine_pair`."""
        if len(self.readers) == 2:
            pair = np.stack([reader.mask for reader in self.readers.values()])
            geometry = self.geometry.part([(side.start, side.stop) for side in self._box])
            majority, _ = combine_pair(pair, geometry, self.coverage)
        else:
            majority = majority_of_votes(self.votes, len(self.readers))
        return float(np.count_nonzero(majority) * self.spacing_mm.prod())

    @property
    def soft(self) -> FloatArray:
        """The share of the readers who drew each voxel."""
        return self.votes / np.float32(len(self.readers))

    def on_grid(self, mask: BoolArray) -> GridMask:
        """Return an array of the box as a mask that can be measured."""
        new = GridMask(
            mask,
            self.spacing_mm,
            coverage=self.coverage,
            is_2d=self.is_2d,
            slice_axis=self._slice_axis,
            drawn_slices=self._drawn_slices,
        )
        for known in self._distinct:
            if known.num_voxels == new.num_voxels and np.array_equal(known.mask, new.mask):
                return known
        self._distinct.append(new)
        return new
