"""Segment a whole image with an ensemble, in memory that hardly grows with the structures."""

import itertools
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor

from quorum.core.arrays import Array, BoolArray, FloatArray
from quorum.core.errors import InputError
from quorum.images.label_map import LabelMap, LabelMapBuilder
from quorum.images.mask import Mask
from quorum.images.resampling import interpolate
from quorum.inference.postprocessing import keep_largest_components
from quorum.learning.tasks.segmentation.calibration import (
    WholeImageCalibration,
    joint_largest_component,
)
from quorum.learning.tasks.segmentation.softmax import softmax_probabilities
from quorum.learning.tasks.segmentation.whole_images import crops_per_batch, structure_probabilities
from quorum.learning.training.added_inputs import with_clinical
from quorum.learning.training.batches import plain_draw
from quorum.learning.training.crops import crop_batch
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.store import MemoryStore
from quorum.results.prediction.loading import LoadedNetwork
from quorum.results.prediction.stitching import Tile, Window, stitch


class Segmentation(NamedTuple):
    """An ensemble's result for a whole image."""

    masks: LabelMap
    probabilities: FloatArray | None
    """(structure, z, y, x), if they were asked for."""
    agreements: list[float | None]
    """For each structure, the mean Dice between two runs; None for a single run."""


class MaskRule(NamedTuple):
    """How probabilities become masks."""

    thresholds: FloatArray | None
    """The lowest probability inside each mask, (structure,).

    None after a softmax, where a structure has to beat the background, 1 minus the sum of all.
    """
    is_exclusive: bool
    """Whether a voxel only goes to the most probable structure."""

    @staticmethod
    def of(models: Sequence[TrainedModel]) -> "MaskRule":
        """Return the rule of some runs of an experiment, with their mean thresholds."""
        by_run = [model.calibration_as(WholeImageCalibration).thresholds for model in models]
        if None in by_run:
            return MaskRule(None, is_exclusive=True)
        thresholds = np.array(by_run, float).mean(axis=0)
        return MaskRule(thresholds, models[0].run.legend.has_disjoint_labels)

    def apply(
        self, probabilities: Tensor, weights: Sequence[FloatArray] = ()
    ) -> Iterator[tuple[int, BoolArray]]:
        """Yield the number and the mask (z, y, x) of each structure that may have a voxel.

        Args:
            probabilities: (structure, z, y, x).
            weights: The `grid_weights` with which to interpolate them first, if any.

        Raises:
            InputError: If one is nan.
        """
        # Of many structures, few come into question in one place. The others aren't interpolated.
        highest = probabilities.amax(1).amax(1).amax(1).numpy(force=True)
        if np.isnan(highest).any():
            raise InputError(
                "the model's output is not a probability (nan)",
                "numbers from 0 to 1 in every voxel",
                "train and predict the run again; its history.csv shows whether it diverged",
            )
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
        if self.thresholds is None:
            to_beat = interpolate(background.numpy(force=True), weights)

        values = (interpolate(probabilities[k].numpy(force=True), weights) for k in candidates)
        pairs = zip(candidates, values, strict=True)
        if not self.is_exclusive:
            yield from ((number, own >= limits[number]) for number, own in pairs)
            return
        winner = np.array(-1, np.int32)
        for number, own in pairs:
            wins = own > to_beat
            if self.thresholds is not None:
                wins &= own >= limits[number]
            to_beat = np.where(wins, own, to_beat)
            winner = np.where(wins, number, winner)
        yield from ((number, winner == number) for number in candidates)


def without_softmax(model: TrainedModel) -> TrainedModel:
    """Return a model whose network gives its plain logits, for `segment_whole_image`.

    With 100 structures, the detour through log-odds would take longer than a small network.
    """
    return replace(model, run=model.run.with_settings(activation="sigmoid"))


@torch.inference_mode()
def segment_whole_image(
    models: Sequence[TrainedModel],
    networks: Sequence[LoadedNetwork],
    store: MemoryStore,
    clinical: Mapping[str, Array],
    *,
    weights: Sequence[FloatArray] | None = None,
    keeps_probabilities: bool = False,
) -> Segmentation:
    """Segment an image in overlapping windows, with the mean probability of some runs.

    The probabilities are interpolated to the target grid before they are turned into masks, as in
    nnU-Net (Isensee 2021, doi 10.1038/s41592-020-01008-z).

    Args:
        models: Runs of one experiment.
        networks: The networks of their `without_softmax`.
        store: The image as its only sample, on the CPU.
        clinical: The image's columns (1,) that the runs use.
        weights: The `grid_weights` to the target grid; by default, that is the store's.
        keeps_probabilities: Whether to return these too. They take 4 bytes per voxel and structure.
    """
    if weights is None:
        weights = [np.eye(side) for side in store.shape_vox]
    shape = tuple(len(matrix) for matrix in weights)
    num_structures = len(models[0].run.structures)
    ensemble = _Ensemble(models, networks, store, clinical)
    rule = MaskRule.of(models)

    builder = LabelMapBuilder(shape, num_structures)
    kept = np.zeros((num_structures, *shape), np.float32) if keeps_probabilities else None
    for tile in stitch(ensemble.predict, weights, models[0].settings.crop_vox, num_structures):
        for number, inside in rule.apply(tile.probabilities, tile.weights):
            builder.add(Mask(shape, tile.box, inside), number)
        if kept is not None:
            kept[:, *tile.box] = _interpolated(tile)
    organs = joint_largest_component([one.calibration_as(WholeImageCalibration) for one in models])
    masks, _ = keep_largest_components(builder.build(), models[0].run.structures, organs, kept)
    return Segmentation(masks, kept, ensemble.agreements())


class _Ensemble:
    """The runs' networks on one image. It counts how well their masks agree, window by window."""

    def __init__(
        self,
        models: Sequence[TrainedModel],
        networks: Sequence[LoadedNetwork],
        store: MemoryStore,
        clinical: Mapping[str, Array],
    ) -> None:
        self._settings = models[0].settings
        self._num_structures = len(models[0].run.structures)
        self._networks = networks
        has_softmax = self._settings.activation == "softmax"
        self._activate = softmax_probabilities if has_softmax else structure_probabilities
        self._rules = [MaskRule.of([model]) for model in models]
        self._coverage = store.arrays["coverage"][0].numpy()
        on_device = store.to(networks[0].device)
        self._stores = [with_clinical(on_device, clinical, model.run.clinical) for model in models]
        self._counted_starts: set[tuple[int, ...]] = set()
        # The voxels that two runs share. The diagonal has each run's own.
        self._shared = np.zeros((self._num_structures, len(models), len(models)), np.int64)

    def predict(self, windows: Sequence[Window]) -> Iterator[Tensor]:
        """Yield the runs' mean probability (structure, z, y, x) in each window."""
        batch_size = crops_per_batch(self._settings.crop_vox, self._num_structures)
        for first in range(0, len(windows), batch_size):
            yield from self._predict_batch(windows[first : first + batch_size])

    def agreements(self) -> list[float | None]:
        """Return each structure's mean Dice of all pairs of runs. Two empty masks agree fully."""
        first, second = np.triu_indices(len(self._networks), k=1)
        if not len(first):
            return [None] * self._num_structures
        total = self._shared[:, first, first] + self._shared[:, second, second]
        dice = np.where(total > 0, 2 * self._shared[:, first, second] / total.clip(min=1), 1)
        return [round(float(value), 3) for value in dice.mean(axis=1)]

    def _predict_batch(self, windows: Sequence[Window]) -> Tensor:
        draw = plain_draw([0] * len(windows), [window.start for window in windows])
        total = None
        masks_by_run = []
        for network, store, rule in zip(self._networks, self._stores, self._rules, strict=True):
            inputs = crop_batch(store, draw, self._settings.crop_vox, self._settings).inputs
            probabilities = self._activate(network.predict(inputs), self._num_structures)
            if len(self._networks) == 1:
                return probabilities
            masks_by_run.append(
                list(map(_core_masks, windows, probabilities, [rule] * len(windows)))
            )
            total = probabilities if total is None else total.add_(probabilities)
        for window, masks in zip(windows, zip(*masks_by_run, strict=True), strict=True):
            self._count_shared(window, masks)
        assert total is not None
        return total.div_(len(self._networks))

    def _count_shared(self, window: Window, masks: Sequence[Mapping[int, BoolArray]]) -> None:
        """Count the voxels that the runs' masks share in a window's core, unless that is done."""
        if window.start in self._counted_starts:
            return
        self._counted_starts.add(window.start)
        is_covered = self._coverage[window.core] > 0
        for first, second in itertools.combinations_with_replacement(range(len(masks)), 2):
            for number in masks[first].keys() & masks[second].keys():
                is_shared = masks[first][number] & masks[second][number] & is_covered
                self._shared[number, first, second] += np.count_nonzero(is_shared)


def _core_masks(window: Window, probabilities: Tensor, rule: MaskRule) -> dict[int, BoolArray]:
    """Return one run's masks in a window's core, from its probabilities in all of the window."""
    sides = zip(window.core, window.start, strict=True)
    in_window = [slice(side.start - start, side.stop - start) for side, start in sides]
    return dict(rule.apply(probabilities[:, *in_window]))


def _interpolated(tile: Tile) -> FloatArray:
    # Rounding may lift a sum of weights just above 1.
    return interpolate(tile.probabilities.numpy(force=True), tile.weights).clip(0, 1)
