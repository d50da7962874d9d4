"""Find the lesions in an image's tiles as these stream by, and drop those of low confidence.

A lesion's confidence is its peak probability. Unlike a measure of the whole image, it depends
neither on the field of view nor on the other lesions.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from quorum.core.arrays import BoolArray, FloatArray
from quorum.images.instances import PredictedObject
from quorum.images.lesions import Spacing, find_lesions, split_components
from quorum.images.mask import Mask
from quorum.inference.description import SegmenterDescription
from quorum.inference.objects import CONFIDENCE_DECIMALS


class LesionDecisions(NamedTuple):
    """An image's lesions, and how the decision on each changes its masks."""

    objects: list[PredictedObject]
    """The kept and the dropped lesions, without numbers."""
    num_specks: dict[int, int]
    """For each structure of lesions: how many of its components are below the minimum size."""
    added: dict[int, list[Mask]]
    """By structure: its kept lesions and specks or, for an organ, the holes that it fills."""
    removed: dict[int, list[Mask]]
    """For each structure of lesions: its dropped lesions and specks."""


class TileLesionCollector:
    """Keeps the masks of an image's lesions, tile by tile. Of the probabilities, it keeps peaks.

    Args:
        model: It says which structures are lesions, and which lesions are dropped.
        shape: The size of the image's grid.
    """

    def __init__(self, model: SegmenterDescription, shape: tuple[int, ...]) -> None:
        self._model = model
        self._shape = shape
        self._parts: dict[int, list[Mask]] = defaultdict(list)
        self._peaks: dict[int, list[_Peak]] = defaultdict(list)
        self._runners_up: dict[tuple[int, int], list[Mask]] = defaultdict(list)

    def add(
        self,
        structure: int,
        mask: Mask,
        probability: FloatArray,
        runners_up: Iterable[tuple[int, BoolArray]],
    ) -> None:
        """Add a tile in which a structure of lesions has voxels.

        Args:
            structure: Its number.
            mask: Those voxels, in the box of the tile.
            probability: Its probability in that box.
            runners_up: The number and the mask of each other structure, if this one weren't there.
        """
        part = mask.tightened()
        self._parts[structure].append(part)
        corner = [side.start for side in mask.box]
        for component in split_components(Mask.of(mask.inside)):
            values = np.where(component.inside, probability[component.box], -1)
            in_box = np.unravel_index(values.argmax(), values.shape)
            voxel = np.add(corner, [side.start for side in component.box]) + in_box
            self._peaks[structure].append(_Peak(voxel.tolist(), float(values[in_box])))
        for other, inside in runners_up:
            if (shared := inside & mask.inside).any():
                self._runners_up[structure, other].append(replace(mask, inside=shared).tightened())

    def select(self, spacing_mm: Spacing) -> LesionDecisions:
        """Keep or drop each lesion, once all tiles are added.

        Dropped voxels go to the next most probable structure, so a false tumour leaves no hole in
        the liver. They may enlarge another structure's lesion, but never become a new one. Of
        nested regions, a kept inner lesion also keeps the outer one.

        If every training case had a lesion, the threshold was never tested on a healthy case. It
        then can't empty a mask: the most confident lesion is always kept.
        """
        model = self._model
        selection = LesionDecisions([], {}, defaultdict(list), defaultdict(list))
        labels = {each.name: set(each.values) for each in model.legend.structures}
        for number in sorted(self._parts, key=lambda k: len(labels[model.structures[k]])):
            name = model.structures[number]
            kept_inside = [
                each.mask
                for each in selection.objects
                if not each.is_dropped and labels[each.structure] < labels[name]
            ]
            predicted = Mask.merge(self._shape, self._parts[number])
            masks, specks = find_lesions(predicted, spacing_mm, model.min_lesion)
            selection.num_specks[number] = len(specks)
            (selection.added if name in model.keeps_specks else selection.removed)[number] += specks
            confidences = self._confidences(number, masks)
            for mask, confidence in zip(masks, confidences, strict=True):
                is_spared = name in model.never_absent and confidence == max(confidences)
                is_unsure = model.is_unsure(number, confidence) and not is_spared
                is_dropped = is_unsure and not any(map(mask.num_shared, kept_inside))
                selection.objects.append(PredictedObject(mask, name, confidence, is_dropped))
                (selection.removed if is_dropped else selection.added)[number].append(mask)

        self._fill_holes(selection)
        return selection

    def _fill_holes(self, selection: LesionDecisions) -> None:
        """Give dropped voxels to their runners-up: to other lesions first, and then to organs."""
        model = self._model
        enlarged: list[Mask] = []
        for number, other in sorted(self._runners_up, key=lambda key: not model.is_lesion(key[1])):
            runner_up = Mask.merge(self._shape, self._runners_up[number, other])
            shared = (mask.intersection(runner_up) for mask in selection.removed[number])
            holes = [hole for hole in shared if hole.num_voxels]
            if model.is_lesion(other):
                holes = _enlarge(selection.objects, model.structures[other], holes)
                enlarged += holes
            else:
                taken = Mask.merge(self._shape, enlarged)
                holes = [hole.without(taken) for hole in holes]
            selection.added[other] += holes

    def _confidences(self, structure: int, lesions: Sequence[Mask]) -> list[float]:
        """Return the highest of the tiles' peaks in each lesion."""
        voxels, probabilities = map(np.array, zip(*self._peaks[structure], strict=True))
        confidences = []
        for lesion in lesions:
            in_box = voxels - [side.start for side in lesion.box]
            is_in_box = ((in_box >= 0) & (in_box < lesion.inside.shape)).all(axis=1)
            peak = probabilities[is_in_box][lesion.inside[*in_box[is_in_box].T]].max()
            confidences.append(min(round(float(peak), CONFIDENCE_DECIMALS), 1.0))
        return confidences


class _Peak(NamedTuple):
    """The most probable voxel (z, y, x) of a component in one tile."""

    voxel: list[int]
    probability: float


def _enlarge(objects: list[PredictedObject], structure: str, holes: list[Mask]) -> list[Mask]:
    """Add holes to the kept lesions of a structure that they touch; return what these become."""
    kept = [each for each in objects if each.structure == structure and not each.is_dropped]
    if not (kept and holes):
        return []
    objects[:] = [each for each in objects if each not in kept]
    enlarged = []
    union = Mask.merge(holes[0].shape, [*holes, *(each.mask for each in kept)])
    for component in split_components(union):
        if confidences := [each.confidence for each in kept if component.num_shared(each.mask)]:
            objects.append(PredictedObject(component, structure, max(confidences)))
            enlarged.append(component)
    return enlarged
