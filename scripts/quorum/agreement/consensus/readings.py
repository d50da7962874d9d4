"""Apply a consensus method to all masks of an image."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Self

import numpy as np

from quorum.agreement.consensus import MARGIN_VOX, ConsensusMethod, ReaderPanel
from quorum.agreement.consensus.label_maps import MasksByReader, exclusive_structures, settle_labels
from quorum.agreement.voting import reader_indices
from quorum.core.arrays import BoolArray, ReaderBits
from quorum.core.errors import InputError
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.images.legend import Legend
from quorum.images.mask import Mask
from quorum.images.shape_average import combine_pair


@dataclass(frozen=True, eq=False)
class ImageReadings:
    """Every reader's masks of one image."""

    by_structure: Sequence[MasksByReader]
    """The masks of each structure. A reader who didn't label it is missing."""
    geometry: Geometry
    legend: Legend = field(default_factory=Legend)
    """It knows which readings are those of the same person."""
    coverage: BoolArray | None = None
    """The voxels (z, y, x) that count; None if all do."""
    is_marked_by_all: bool = False
    """As in `ReaderPanel`."""

    @classmethod
    def of_names(
        cls,
        by_structure: Sequence[Mapping[str, Mask]],
        geometry: Geometry,
        legend: Legend,
        ignored: BoolArray | None = None,
    ) -> Self:
        """Return the readings of a user's files, given by their names in the legend.

        As in a study's samples, the `ignored` voxels (z, y, x) are erased from all masks.
        """

        def erased(mask: Mask) -> Mask:
            if ignored is None:
                return mask
            return mask.without(Mask(mask.shape, mask.box, ignored[mask.box])).tightened()

        by_number = [
            {legend.reader_number(name) - 1: erased(mask) for name, mask in masks.items()}
            for masks in by_structure
        ]
        return cls(by_number, geometry, legend, None if ignored is None else ~ignored)

    @classmethod
    def of_image(
        cls,
        masks: LabelMap,
        drawn_by: ReaderBits,
        geometry: Geometry,
        legend: Legend,
        coverage: BoolArray,
    ) -> Self:
        """Return those of a whole image, given the bits of each structure's readers."""
        return cls(_split(masks, drawn_by), geometry, legend, coverage)

    @classmethod
    def of_cube(cls, masks: LabelMap, drawn_by: ReaderBits, geometry: Geometry) -> Self:
        """Return those of one lesion. Its contours also count where the cube has no data."""
        return cls(_split(masks, drawn_by), geometry, is_marked_by_all=True)

    def consensus(self, method: ConsensusMethod) -> list[Mask]:
        """Return the consensus of each structure; an empty mask if nobody labelled it.

        The structures that overlap no other in any reader's masks form a label map, and so does
        their consensus: see `settle_labels`.

        Raises:
            InputError: If the method needs a reader who is missing, or returns no mask.
        """
        drawn = [self._choose(masks, method) for masks in self.by_structure]
        combined = [self._combine(masks, method) for masks in drawn]
        if len(set().union(*drawn)) < 2:
            return combined
        labels = exclusive_structures(drawn, self.geometry.shape)
        if len(labels) > 1:
            settled = settle_labels(
                [combined[k] for k in labels], [drawn[k] for k in labels], self.geometry, method
            )
            for number, mask in zip(labels, settled, strict=True):
                combined[number] = mask
        return combined

    def has_union_of_pair(self, structure: int) -> bool:
        """Return whether a structure has two readers, and their union is its default consensus."""
        masks = self.by_structure[structure]
        pair = {reader: masks[reader] for reader in self.legend.first_readings(sorted(masks))}
        union = Mask.merge(self.geometry.shape, pair.values()).tightened()
        if len(pair) != 2 or not union.num_voxels:
            return False
        panel = self._panel(pair, self._with_margin(union.box))
        return combine_pair(panel.masks, panel.geometry, panel.coverage).is_union

    def _choose(self, masks: MasksByReader, method: ConsensusMethod) -> MasksByReader:
        readers = method.choose_readers(sorted(masks), self.legend) if masks else []
        return {reader: masks[reader] for reader in readers}

    def _combine(self, masks: MasksByReader, method: ConsensusMethod) -> Mask:
        shape = self.geometry.shape
        union = Mask.merge(shape, masks.values()).tightened()
        if len(masks) < 2 or not union.num_voxels:
            return union
        box = self._with_margin(union.box)
        panel = self._panel(masks, box)
        box_shape = panel.masks.shape[1:]
        inside = np.asarray(method.combine(panel))
        if inside.dtype != np.bool_ or inside.shape != box_shape:
            raise InputError(
                f"the consensus method {method.setting} returned {inside.dtype} values in the "
                f"shape {inside.shape}",
                f"bool values in the shape {box_shape}, like one reader's mask",
                f"correct {type(method).__name__}.combine, the method of your class, so that it "
                "returns a boolean NumPy array of that shape",
            )
        return Mask(shape, box, inside).tightened()

    def _with_margin(self, box: tuple[slice, ...]) -> tuple[slice, ...]:
        return tuple(
            slice(max(side.start - MARGIN_VOX, 0), min(side.stop + MARGIN_VOX, length))
            for side, length in zip(box, self.geometry.shape, strict=True)
        )

    def _panel(self, masks: MasksByReader, box: tuple[slice, ...]) -> ReaderPanel:
        stacked = np.stack([mask.within(box) for mask in masks.values()])
        return ReaderPanel(
            stacked,
            self.geometry.part([(side.start, side.stop) for side in box]),
            np.ones(stacked.shape[1:], bool) if self.coverage is None else self.coverage[box],
            self.is_marked_by_all,
        )


def _split(masks: LabelMap, drawn_by: ReaderBits) -> list[MasksByReader]:
    return [
        {reader: masks.mask(structure, reader) for reader in reader_indices(bits)}
        for structure, bits in enumerate(drawn_by)
    ]
