"""Segment a whole image with an ensemble, in memory that hardly grows with the structures."""

import itertools
import math
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import IO, NamedTuple

import numpy as np

from quorum.core.array_backend import ArrayBackend, DeviceArray
from quorum.core.arrays import BoolArray, FloatArray
from quorum.images.instances import PredictedObject
from quorum.images.label_map import LabelMap, LabelMapBuilder
from quorum.images.legend import LABELS_PER_CLASS
from quorum.images.lesions import Spacing
from quorum.images.mask import Mask
from quorum.images.resampling import interpolator
from quorum.images.sliding_windows import SlidingWindow, Tile, even_starts, stitch
from quorum.inference.confidence import SoftDiceConfidence
from quorum.inference.crops import NetworkImage
from quorum.inference.description import SegmenterDescription
from quorum.inference.lesions import TileLesionCollector
from quorum.inference.networks import Networks, require_finite
from quorum.inference.objects import numbered
from quorum.inference.postprocessing import Removal, keep_largest_components
from quorum.inference.probabilities import ProbabilityMaps
from quorum.inference.watershed import Foreground
from quorum.metrics.overlap import dice_of_counts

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
        rule = MaskRule.of(model)
        confidence = rule.new_confidence(len(model.structures))
        for outputs in tiles:
            tile = outputs._replace(probabilities=_by_structure(outputs.probabilities, model))
            confidence.add(tile, backend)
            if masks := list(rule.apply(tile.probabilities, backend, tile.weights)):
                to_target = interpolator(tile.weights)
                cores_of_all_classes = outputs.probabilities[1::LABELS_PER_CLASS].sum(0)
                core = to_target(backend.to_numpy(cores_of_all_classes))
                for number, inside in masks:
                    mask = Mask(coverage.shape, tile.box, inside & coverage[tile.box])
                    probability = to_target(backend.to_numpy(tile.probabilities[number]))
                    foreground.add(number, mask, probability, core)
            if maps:
                maps.add(tile.box, backend.to_numpy(tile.probabilities), tile.weights)
        return confidence.by_structure()

    def _assemble(
        self, tiles: Iterable[Tile], coverage: BoolArray, storage: IO[bytes] | None
    ) -> _Assembly:
        """Return what an image's tiles show, before post-processing."""
        backend = self.networks.backend
        shape = coverage.shape
        num_structures = len(self.model.structures)
        rule = MaskRule.of(self.model)
        builder = LabelMapBuilder(shape, num_structures)
        lesions = TileLesionCollector(self.model, shape)
        sizes_vox = [0] * num_structures
        maps = None if storage is None else ProbabilityMaps(shape, num_structures, storage)
        confidence = rule.new_confidence(num_structures)
        for tile in tiles:
            confidence.add(tile, backend)
            for number, inside in rule.apply(tile.probabilities, backend, tile.weights):
                is_lesion = self.model.is_lesion(number)
                mask = Mask(shape, tile.box, inside & coverage[tile.box] if is_lesion else inside)
                sizes_vox[number] += mask.num_voxels
                if not is_lesion:
                    builder.add(mask, number)
                elif mask.num_voxels:
                    values = _nearest(backend.to_numpy(tile.probabilities[number]), tile.weights)
                    lesions.add(number, mask, values, self._runners_up(number, tile, rule))
            if maps:
                maps.add(tile.box, backend.to_numpy(tile.probabilities), tile.weights)
        return _Assembly(builder, lesions, sizes_vox, maps, confidence.by_structure())

    def _runners_up(
        self, structure: int, tile: Tile, rule: MaskRule
    ) -> Iterator[tuple[int, BoolArray]]:
        """Yield the masks that could take a structure's voxels, if it weren't there.

        These are the other lesions', and those that the organs would have without any lesion.
        """
        if not rule.is_exclusive:
            return
        numbers = np.arange(len(self.model.structures))
        is_lesion = np.array(list(map(self.model.is_lesion, numbers.tolist())))
        is_other = numbers != structure
        for is_wanted, may_compete in ((is_lesion & is_other, is_other), (~is_lesion, ~is_lesion)):
            if is_wanted.any():
                others = self._with_only(may_compete, tile).probabilities
                masks = rule.apply(others, self.networks.backend, tile.weights)
                yield from ((number, mask) for number, mask in masks if is_wanted[number])

    def _with_only(self, is_kept: BoolArray, tile: Tile) -> Tile:
        """Return a tile's probabilities, given that only some structures (structure,) are there."""
        factors = is_kept.astype(np.float32).reshape(-1, 1, 1, 1)
        kept = tile.probabilities * self.networks.backend.to_device_of(tile.probabilities, factors)
        if self.model.thresholds is None:
            background = (1 - tile.probabilities.sum(0)).clip(min=_MIN_BACKGROUND)
            kept /= kept.sum(0) + background
        return tile._replace(probabilities=kept)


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

    def new_confidence(self, num_structures: int) -> SoftDiceConfidence:
        """Return what adds up the confidence in this rule's masks of one image."""
        return SoftDiceConfidence(num_structures, self.thresholds, is_exclusive=self.is_exclusive)

    def apply(
        self, probabilities: DeviceArray, backend: ArrayBackend, weights: Sequence[FloatArray] = ()
    ) -> Iterator[tuple[int, BoolArray]]:
        """Yield the number and the mask (z, y, x) of each structure that may have a voxel.

        Args:
            probabilities: (structure, z, y, x).
            backend: The operations on them.
            weights: The `grid_weights` with which to interpolate them first, if any.

        Raises:
            InputError: If one is nan.
        """
        # Of many structures, few are candidates in any one tile. The others aren't interpolated.
        highest = backend.highest(probabilities)
        require_finite(highest)
        to_beat: FloatArray | float = 0.0
        if self.thresholds is None:
            background = 1 - probabilities.sum(0)
            # The most probable class has at least the mean probability of all classes.
            lowest_winner = max(float(background.min()), 1 / (len(probabilities) + 1))
            limits = np.full(len(probabilities), lowest_winner)
        else:
            limits = self.thresholds
        candidates = np.flatnonzero(highest >= limits).tolist()
        if not candidates:
            return
        to_target = interpolator(weights)
        if self.thresholds is None:
            to_beat = to_target(backend.to_numpy(background))

        values = (to_target(backend.to_numpy(probabilities[k])) for k in candidates)
        pairs = zip(candidates, values, strict=True)
        if not self.is_exclusive:
            yield from ((number, probability >= limits[number]) for number, probability in pairs)
            return
        winner = np.array(-1, np.int32)
        for number, probability in pairs:
            wins = probability > to_beat
            if self.thresholds is not None:
                wins &= probability >= limits[number]
            to_beat = np.where(wins, probability, to_beat)
            winner = np.where(wins, number, winner)
        yield from ((number, winner == number) for number in candidates)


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
        self._image = image
        self._constants = constants
        num_runs = self._model.num_runs
        self._rules = [MaskRule.of(self._model, run) for run in range(num_runs)]
        num_structures = len(self._model.structures)
        self._confidences = [rule.new_confidence(num_structures) for rule in self._rules]
        self._counted_starts: set[tuple[int, ...]] = set()
        # The voxels that two runs share. The diagonal has each run's own.
        self._shared = np.zeros((num_structures, num_runs, num_runs), np.int64)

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
        """Return each structure's mean Dice of all pairs of runs.

        Two empty masks agree fully, and a mask that its run is wholly unsure of counts as empty.
        """
        first, second = np.triu_indices(self._model.num_runs, k=1)
        if not len(first):
            return [None] * len(self._shared)
        shared = self._shared.copy()
        for run, confidences in enumerate(self._confidences):
            for number, confidence in enumerate(confidences.by_structure()):
                peak = confidences.peaks[number]
                if self._model.is_unsure(
                    number, peak if self._model.is_lesion(number) else confidence
                ):
                    shared[number, run, :] = shared[number, :, run] = 0
        total = shared[:, first, first] + shared[:, second, second]
        dice = dice_of_counts(shared[:, first, second], total, if_empty=1)
        return [round(float(value), 3) for value in dice.mean(axis=1)]

    def _predict(self, windows: Sequence[SlidingWindow]) -> Iterator[DeviceArray]:
        """Yield the runs' mean probability (structure, z, y, x) in each window."""
        batch_size = self._networks.batch_size
        for first in range(0, len(windows), batch_size):
            yield from self._predict_batch(windows[first : first + batch_size])

    def _predict_batch(self, windows: Sequence[SlidingWindow]) -> DeviceArray:
        crop_vox = self._model.crop_vox
        crops = [self._image.crop(window.start, crop_vox, self._constants) for window in windows]
        by_run = self._networks.predict(np.stack(crops))
        if self._model.num_runs == 1:
            return next(by_run)
        total: DeviceArray = 0
        masks_by_run = []
        for run, probabilities in enumerate(by_run):
            pairs = zip(windows, probabilities, strict=True)
            masks_by_run.append([self._core_masks(*pair, run) for pair in pairs])
            # This run's array takes the sum, so that no third one is needed.
            probabilities += total
            total = probabilities
        for window, masks in zip(windows, zip(*masks_by_run, strict=True), strict=True):
            self._count_shared(window, masks)
        total /= self._model.num_runs
        return total

    def _core_masks(
        self, window: SlidingWindow, probabilities: DeviceArray, run: int
    ) -> dict[int, BoolArray]:
        """Return one run's masks in a window's core, and add that core to its confidence."""
        sides = zip(window.core, window.start, strict=True)
        in_window = [slice(side.start - start, side.stop - start) for side, start in sides]
        core = _by_structure(probabilities[:, *in_window], self._model)
        backend = self._networks.backend
        if any(self._model.min_confidences.values()) and window.start not in self._counted_starts:
            weights: list[FloatArray] = [np.eye(side) for side in core.shape[1:]]
            self._confidences[run].add(Tile(window.core, core, weights), backend)
        return dict(self._rules[run].apply(core, backend))

    def _count_shared(
        self, window: SlidingWindow, masks: Sequence[Mapping[int, BoolArray]]
    ) -> None:
        """Count the voxels that the runs' masks share in a window's core, unless that is done."""
        if window.start in self._counted_starts:
            return
        self._counted_starts.add(window.start)
        is_covered = self._image.coverage[window.core]
        for first, second in itertools.combinations_with_replacement(range(len(masks)), 2):
            for number in masks[first].keys() & masks[second].keys():
                is_shared = masks[first][number] & masks[second][number] & is_covered
                self._shared[number, first, second] += np.count_nonzero(is_shared)


def _by_structure(outputs: DeviceArray, model: SegmenterDescription) -> DeviceArray:
    """Return each structure's probability: for objects, that of their borders and cores."""
    if not model.legend.object_kind:
        return outputs
    return outputs[0::LABELS_PER_CLASS] + outputs[1::LABELS_PER_CLASS]


def _nearest(probability: FloatArray, weights: Sequence[FloatArray]) -> FloatArray:
    """Return a tile's probability on the target grid. Interpolating would lower narrow peaks."""
    for axis, matrix in enumerate(weights):
        # Rounded, so that the last digits of a header don't decide between two equally near voxels.
        probability = probability.take(matrix.round(3).argmax(axis=1), axis)
    return probability


def _dropped_if_in(removed: Mask, structure: str, lesion: PredictedObject) -> PredictedObject:
    is_removed = lesion.structure == structure and lesion.mask.num_shared(removed)
    return replace(lesion, is_dropped=True) if is_removed else lesion
