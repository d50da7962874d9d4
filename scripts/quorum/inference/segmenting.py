"""Segment a whole image with an ensemble, in memory that hardly grows with the structures.

Cropping, blending, interpolation and the argmax happen on the networks' device.
"""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import compress
from typing import IO, NamedTuple

import numpy as np

from quorum.core.array_backend import DeviceArray
from quorum.core.arrays import BoolArray, FloatArray
from quorum.images.instances import PredictedObject
from quorum.images.label_map import LabelMap, LabelMapBuilder
from quorum.images.legend import LABELS_PER_CLASS
from quorum.images.lesions import Spacing
from quorum.images.mask import Mask
from quorum.images.sliding_windows import SlidingWindow, even_starts, stitch
from quorum.images.tiles import Tile
from quorum.inference.confidence import SoftDiceConfidence
from quorum.inference.crops import NetworkImage
from quorum.inference.description import SegmenterDescription
from quorum.inference.lesions import TileLesionCollector
from quorum.inference.mask_rule import MaskRule
from quorum.inference.networks import Networks
from quorum.inference.objects import numbered
from quorum.inference.postprocessing import Removal, keep_largest_components
from quorum.inference.probabilities import ProbabilityMaps
from quorum.inference.run_agreement import RunAgreement
from quorum.inference.watershed import Foreground

# The background's probability is 1 minus the others', so below this it is only a rounding error.
_MIN_BACKGROUND = 1e-7


class Segmentation(NamedTuple):
    """An ensemble's result for a whole image."""

    masks: LabelMap
    probabilities: ProbabilityMaps | None
    """If they were asked for. Post-processing leaves them as they are."""
    agreements: list[float | None]
    """For each structure, the mean Dice between two runs; None for a single run."""
    removals: list[Removal]
    confidences: list[float]
    """Each structure's soft Dice confidence, before post-processing."""
    dropped_vox: dict[str, int]
    """What was dropped of each structure: an unsure organ, or unsure lesions and specks."""
    objects: list[PredictedObject]
    """The lesions, instances or boxes, including the dropped ones, by their numbers."""
    num_specks: dict[str, int]
    """For each structure of lesions: how many of its components are below the minimum size."""
    foreground: Foreground | None = None
    """For instances or boxes: what the `objects` were split from."""


class Segmenter(NamedTuple):
    """An ensemble that segments whole images."""

    model: SegmenterDescription
    networks: Networks

    def segment(
        self,
        image: NetworkImage,
        constants: Sequence[float],
        *,
        weights: Sequence[FloatArray] | None = None,
        spacing_mm: Spacing | None = None,
        coverage: BoolArray | None = None,
        storage: IO[bytes] | None = None,
    ) -> Segmentation:
        """Segment an image in overlapping windows, with the mean probability of the runs.

        The probabilities are interpolated to the target grid before they are turned into masks, as
        in nnU-Net (Isensee 2021, doi 10.1038/s41592-020-01008-z). If an organ is dropped for its
        low confidence, the image is segmented again without it. Its voxels thus go to the next most
        probable structure: a false infarct leaves no hole in the myocardium. Lesions are kept or
        dropped one by one, which needs no second pass. So are instances and boxes.

        Args:
            image: What to segment.
            constants: Its `clinical_constants`.
            weights: The `grid_weights` to the target grid; by default, that is the image's.
            spacing_mm: The size of that grid's voxels; by default, that of the model's.
            coverage: Where that grid (z, y, x) has data. No lesion extends beyond it.
            storage: An empty file in which to keep the probabilities, if they are wanted.

        Raises:
            InputError: If a network's output isn't a probability.
        """
        model = self.model
        if weights is None:
            weights = [np.eye(side) for side in image.shape_vox]
        if spacing_mm is None:
            spacing_mm = model.spacing_zyx_mm
        if model.legend.has_spacing is False:
            spacing_mm = (1, 1, 1)
        if coverage is None:
            coverage = np.broadcast_to(True, [len(matrix) for matrix in weights])
        runs = _RunsOnImage(self, image, constants)
        if model.legend.object_kind:
            return self._segment_objects(runs, weights, coverage, storage)
        assembly = self._assemble(runs.tiles(weights), coverage, storage)
        probabilities = assembly.maps
        confidences = assembly.confidences

        dropped_vox = {
            model.structures[number]: size_vox
            for number, size_vox in enumerate(assembly.sizes_vox)
            if size_vox and not model.is_lesion(number)
            if model.is_unsure(number, confidences[number])
        }
        # A structure that wasn't found at first mustn't appear in place of a dropped one.
        is_kept = np.greater(assembly.sizes_vox, 0)
        is_kept &= [name not in dropped_vox for name in model.structures]
        if dropped_vox:
            tiles = (self._with_only(is_kept, tile) for tile in runs.tiles(weights))
            assembly = self._assemble(tiles, coverage, storage=None)

        lesions = assembly.lesions.select(spacing_mm)
        for number in np.flatnonzero(is_kept).tolist():
            for mask in lesions.added[number]:
                assembly.masks.add(mask, number)
            if size_vox := sum(mask.num_voxels for mask in lesions.removed[number]):
                dropped_vox[model.structures[number]] = size_vox
        raw_masks = assembly.masks.build()
        masks, removals = keep_largest_components(
            raw_masks, model.structures, model.largest_component
        )
        objects = lesions.objects
        for removal in removals:
            number = model.structures.index(removal.structure)
            removed = raw_masks.mask(number).without(masks.mask(number))
            objects = [_dropped_if_in(removed, removal.structure, each) for each in objects]
        return Segmentation(
            masks,
            probabilities,
            runs.agreements(),
            removals,
            confidences,
            dropped_vox,
            numbered(objects),
            {model.structures[number]: count for number, count in lesions.num_specks.items()},
        )

    def _segment_objects(
        self,
        runs: _RunsOnImage,
        weights: Sequence[FloatArray],
        coverage: BoolArray,
        storage: IO[bytes] | None,
    ) -> Segmentation:
        """Do `segment` for instances or boxes. The masks are the unions of the kept ones."""
        shape, names = coverage.shape, self.model.structures
        maps = None if storage is None else ProbabilityMaps(shape, len(names), storage)
        scale = math.prod(shape) / math.prod(matrix.shape[1] for matrix in weights)
        foreground = Foreground(self.model, shape, scale)
        confidences = self._collect_foreground(runs.tiles(weights), coverage, foreground, maps)

        objects = numbered(foreground.split(self.model.core_rule))
        builder = LabelMapBuilder(shape, len(names))
        dropped_vox: Counter[str] = Counter()
        for each in objects:
            if each.is_dropped:
                dropped_vox[each.structure] += each.mask.num_voxels
            else:
                builder.add(each.mask, names.index(each.structure))
        return Segmentation(
            builder.build(),
            maps,
            runs.agreements(),
            removals=[],
            confidences=confidences,
            dropped_vox=dropped_vox,
            objects=objects,
            num_specks={},
            foreground=foreground,
        )

    def _collect_foreground(
        self,
        tiles: Iterable[Tile],
        coverage: BoolArray,
        foreground: Foreground,
        maps: ProbabilityMaps | None,
    ) -> list[float]:
        """Add tiles of borders and cores to `foreground` and `maps`; return the confidences."""
        model, backend = self.model, self.networks.backend
        confidence = SoftDiceConfidence(len(model.structures), backend)
        for outputs in tiles:
            tile = outputs._replace(probabilities=_by_structure(outputs.probabilities, model))
            for number, found in self._masks(tile, coverage.shape, confidence):
                mask = _covered(found, coverage)
                part = outputs.part(mask.box)
                to_box = part.interpolator(backend)
                probability = to_box(_by_structure(part.probabilities, model)[number])
                any_core = to_box(part.probabilities[1::LABELS_PER_CLASS].sum(0))
                foreground.add(number, mask, *map(backend.to_numpy, (probability, any_core)))
            if maps:
                maps.add(tile, backend)
        return confidence.by_structure()

    def _assemble(
        self, tiles: Iterable[Tile], coverage: BoolArray, storage: IO[bytes] | None
    ) -> _Assembly:
        """Return what an image's tiles show, before post-processing."""
        backend = self.networks.backend
        shape = coverage.shape
        num_structures = len(self.model.structures)
        builder = LabelMapBuilder(shape, num_structures)
        lesions = TileLesionCollector(self.model, shape)
        sizes_vox = [0] * num_structures
        maps = None if storage is None else ProbabilityMaps(shape, num_structures, storage)
        confidence = SoftDiceConfidence(num_structures, backend)
        for tile in tiles:
            for number, found in self._masks(tile, shape, confidence):
                is_lesion = self.model.is_lesion(number)
                mask = _covered(found, coverage) if is_lesion else found
                sizes_vox[number] += mask.num_voxels
                if not is_lesion:
                    builder.add(mask, number)
                elif mask.num_voxels:
                    part = tile.part(mask.box)
                    probability = part.nearest(number, backend)
                    lesions.add(number, mask, probability, self._runners_up(number, part))
            if maps:
                maps.add(tile, backend)
            # Otherwise, it would still take memory while the next window is predicted.
            del tile
        return _Assembly(builder, lesions, sizes_vox, maps, confidence.by_structure())

    def _masks(
        self, tile: Tile, shape: tuple[int, ...], confidence: SoftDiceConfidence
    ) -> Iterator[tuple[int, Mask]]:
        """Yield the number and the mask of each structure in a tile, and add to the confidence."""
        backend, rule = self.networks.backend, MaskRule.of(self.model)
        candidates = rule.candidates(tile.probabilities, backend)
        confidence.add(tile, candidates, rule.masks_on_device(candidates, backend))
        for number, inside in rule.masks(tile, candidates, backend):
            if inside.any():
                yield number, Mask(shape, tile.box, inside).tightened()

    def _runners_up(self, structure: int, tile: Tile) -> Iterator[tuple[int, BoolArray]]:
        """Yield the masks that could take a structure's voxels, if it weren't there.

        These are the other lesions', and those that the organs would have without any lesion.
        """
        backend, rule = self.networks.backend, MaskRule.of(self.model)
        if not rule.is_exclusive:
            return
        numbers = np.arange(len(self.model.structures))
        is_lesion = np.array(list(map(self.model.is_lesion, numbers.tolist())))
        is_other = numbers != structure
        for is_wanted, may_compete in ((is_lesion & is_other, is_other), (~is_lesion, ~is_lesion)):
            if is_wanted.any():
                others = self._with_only(may_compete, tile).probabilities
                masks = rule.masks(tile, rule.candidates(others, backend), backend)
                yield from ((number, mask) for number, mask in masks if is_wanted[number])

    def _with_only(self, is_kept: BoolArray, tile: Tile) -> Tile:
        """Return a tile's probabilities, given that only some structures (structure,) are there."""
        factors = is_kept.astype(np.float32).reshape(-1, 1, 1, 1)
        kept = tile.probabilities * self.networks.backend.from_numpy(factors)
        if self.model.thresholds is None:
            background = (1 - tile.probabilities.sum(0)).clip(min=_MIN_BACKGROUND)
            kept /= kept.sum(0) + background
        return tile._replace(probabilities=kept)


class _Assembly(NamedTuple):
    """What an image's tiles show."""

    masks: LabelMapBuilder
    """It has the organs, but no lesions yet."""
    lesions: TileLesionCollector
    sizes_vox: list[int]
    maps: ProbabilityMaps | None
    confidences: list[float]


class _RunsOnImage:
    """The runs' networks on one image. It counts how well their masks agree, window by window."""

    def __init__(
        self, segmenter: Segmenter, image: NetworkImage, constants: Sequence[float]
    ) -> None:
        self._model, self._networks = segmenter
        backend = self._networks.backend
        self._image = image.on_device(backend)
        self._constants = constants
        is_ensemble = self._model.num_runs > 1
        self._agreement = (
            RunAgreement(self._model, image.coverage, backend) if is_ensemble else None
        )
        self._compared_starts: set[tuple[int, ...]] = set()

    def tiles(self, weights: Sequence[FloatArray]) -> Iterator[Tile]:
        """Yield the runs' mean probabilities, for the grid that some `grid_weights` lead to."""
        crop_vox = self._model.crop_vox
        return stitch(
            self._predict,
            weights,
            crop_vox,
            self._model.num_outputs,
            starts=even_starts(self._image.shape_vox, crop_vox),
            backend=self._networks.backend,
        )

    def agreements(self) -> list[float | None]:
        """Return each structure's mean Dice of all pairs of runs; None for a single run."""
        if self._agreement is None:
            return [None] * len(self._model.structures)
        return self._agreement.by_structure()

    def _predict(self, windows: Sequence[SlidingWindow]) -> Iterator[DeviceArray]:
        """Yield the runs' mean probability (structure, z, y, x) in each window."""
        batch_size = self._networks.batch_size
        for first in range(0, len(windows), batch_size):
            yield from self._predict_batch(windows[first : first + batch_size])

    def _predict_batch(self, windows: Sequence[SlidingWindow]) -> DeviceArray:
        starts = [window.start for window in windows]
        crops = self._image.crops(starts, self._model.crop_vox, self._constants)
        by_run = self._networks.predict(crops)
        if self._agreement is None:
            return next(by_run)

        # A window is predicted again in a second pass, and at the edge of a band.
        is_new = [start not in self._compared_starts for start in starts]
        self._compared_starts.update(starts)
        total: DeviceArray = 0
        masks_by_run = []
        for run, probabilities in enumerate(by_run):
            tiles = self._core_tiles(compress(zip(windows, probabilities, strict=True), is_new))
            masks_by_run.append([self._agreement.add_run(run, tile) for tile in tiles])
            # This run's array takes the sum, so that no third one is needed.
            probabilities += total
            total = probabilities
        for masks in zip(*masks_by_run, strict=True):
            self._agreement.compare(masks)
        total /= self._model.num_runs
        return total

    def _core_tiles(self, outputs: Iterable[tuple[SlidingWindow, DeviceArray]]) -> Iterator[Tile]:
        """Yield the structures' probabilities in the cores of some windows, given their outputs."""
        for window, output in outputs:
            core = window.core_tile(_by_structure(output, self._model))
            yield from core.split(self._networks.backend.gpu_bytes)


def _by_structure(outputs: DeviceArray, model: SegmenterDescription) -> DeviceArray:
    """Return each structure's probability: for objects, that of their borders and cores."""
    if not model.legend.object_kind:
        return outputs
    return outputs[0::LABELS_PER_CLASS] + outputs[1::LABELS_PER_CLASS]


def _covered(mask: Mask, coverage: BoolArray) -> Mask:
    return replace(mask, inside=mask.inside & coverage[mask.box])


def _dropped_if_in(removed: Mask, structure: str, lesion: PredictedObject) -> PredictedObject:
    is_removed = lesion.structure == structure and lesion.mask.num_shared(removed)
    return replace(lesion, is_dropped=True) if is_removed else lesion
