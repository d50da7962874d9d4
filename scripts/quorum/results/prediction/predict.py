"""Segment a study's samples with one run or an ensemble: around clicks, or in whole images."""

import io
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple, cast

import numpy as np
import torch

from quorum.chest.nodule_masks import threshold_mask
from quorum.config.evaluation import PredictionConfig
from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray, paste
from quorum.core.logs import LOG
from quorum.data.samples.clicks import click_points, crop_starts, nodule_generator
from quorum.data.samples.native_masks import NativeMasks
from quorum.data.samples.shards import SampleSet
from quorum.images.label_map import LabelMap
from quorum.images.resampling import grid_weights
from quorum.inference.crops import NetworkImage
from quorum.inference.objects import PredictedObject
from quorum.inference.postprocessing import SizeUnit
from quorum.inference.segmenting import MaskRule
from quorum.inference.watershed import Foreground
from quorum.learning.baselines.rules import apply_baseline, load_case
from quorum.learning.networks import SamplesMasks
from quorum.learning.tasks.segmentation.calibration import NoduleCalibration, OperatingPoint
from quorum.learning.tasks.segmentation.nodules import crop_probability, flip_sets
from quorum.learning.tasks.segmentation.postprocessing import (
    NONE,
    STEPS,
    choice_of,
    postprocess_mask,
    postprocess_probability,
    steps_of,
)
from quorum.learning.training.added_inputs import with_clinical
from quorum.learning.training.batches import fixed_spec
from quorum.learning.training.crops import crop_batch
from quorum.learning.training.devices import choose_device
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.store import load_store
from quorum.results.prediction.loading import load_predictor_for
from quorum.results.prediction.quality import dice_between_runs

# A baseline predicts 0 or 1.
_BASELINE_OPERATING_POINT = OperatingPoint(threshold=0.5)


class PredictedMask(NamedTuple):
    """The prediction for one click on a nodule."""

    click: FloatArray
    """(z, y, x) [voxels]."""
    box: IntArray
    """What the models saw: z0 y0 x0 z1 y1 x1, half-open."""
    probability: FloatArray
    """Inside that box, after post-processing: float32 (z, y, x)."""
    dice_between_runs: float | None
    """None for a single run."""


class SegmentedSample(NamedTuple):
    """The prediction for a whole image."""

    masks: LabelMap
    probabilities: FloatArray | None
    """(structure, z, y, x), if they were asked for."""
    agreements: list[float | None]
    """For each structure, the mean Dice between two runs; None for a single run."""
    confidences: list[float]
    """Each structure's soft Dice confidence, before post-processing."""
    objects: list[PredictedObject]
    """The lesions, including the dropped ones, by their numbers."""
    num_specks: dict[str, int]
    """For each structure of lesions: how many of its components are below the minimum size."""
    foreground: Foreground | None = None
    """For instances or boxes: what the `objects` were split from."""


class NoduleSegmenter:
    """Segments nodules from simulated clicks, with the mean probability of some runs.

    Attributes:
        threshold: The lowest probability inside a mask.
        postprocess: The steps of post-processing that it applies.
    """

    def __init__(
        self, models: Sequence[TrainedModel], samples: SampleSet, config: PredictionConfig
    ) -> None:
        self._samples = samples
        self._config = config
        self._members = [
            _Baseline(model, samples)
            if model.is_baseline
            else _Network(model, samples, allow_flips=config.flips)
            for model in models
        ]
        joint = joint_operating_point([member.operating_point for member in self._members])
        self.threshold = joint.threshold
        self.postprocess = joint.postprocess

    def segment(self, index: int) -> Iterator[PredictedMask]:
        """Yield a nodule's prediction for each of the clicks' offsets."""
        clicks = click_points(self._samples, index, offsets_mm=self._config.click_offsets_mm)
        yield from self.segment_at(index, clicks)

    def segment_at(self, index: int, clicks: FloatArray) -> Iterator[PredictedMask]:
        """Yield a nodule's prediction for each click: fractional indices (z, y, x), (n, 3)."""
        outputs = [member.predict(index, clicks) for member in self._members]
        probabilities = np.stack([output.probabilities for output in outputs])
        means = probabilities.mean(0, dtype=np.float64).astype(np.float32)
        boxes, _, images = outputs[0]  # all members see the same crops
        by_click = zip(clicks, boxes, means, images, probabilities.swapaxes(0, 1), strict=True)
        for click, box, mean, image, by_run in by_click:
            point = click - box[:3]  # counted from the crop's first voxel
            probability = postprocess_probability(
                mean,
                image,
                choice=self.postprocess,
                threshold=self.threshold,
                point=point,
            )
            yield PredictedMask(click, box, probability, self._agreement(by_run, point))

    def _agreement(self, probabilities: FloatArray, point: FloatArray) -> float | None:
        """Return the Dice between the runs' own masks, from their probabilities (run, z, y, x)."""
        if len(self._members) == 1:
            return None
        masks = []
        for member, probability in zip(self._members, probabilities, strict=True):
            mask = threshold_mask(probability, member.operating_point.threshold, point)
            masks.append(postprocess_mask(mask, member.operating_point.postprocess, point))
        return dice_between_runs(masks)


class WholeImageSegmenter:
    """Segments all structures in whole images, with the mean probability of some runs.

    Args:
        models: Runs of one experiment.
        samples: The images.

    Attributes:
        threshold: The runs' mean threshold for each structure; None after a softmax.
        postprocess: Whole images get none of the steps for nodules.
    """

    postprocess = NONE

    def __init__(self, models: Sequence[TrainedModel], samples: SampleSet) -> None:
        # Imported here, because it brings the readers of image files, which nodules don't need.
        from quorum.results.prediction.networks import load_segmenter

        self._first_model = models[0]
        self._segmenter = load_segmenter(models)
        self._samples = samples
        self.threshold = MaskRule.of(self._segmenter.model).thresholds

    def segment(
        self, index: int, native: NativeMasks | None = None, *, keeps_probabilities: bool = False
    ) -> SegmentedSample:
        """Return an image's prediction, made as for a new one; it is 0 where it has no data.

        What post-processing removes is logged with its size.

        Args:
            index: The sample.
            native: Its `native_masks`, to get the prediction on their grid and not on the sample's.
            keeps_probabilities: Whether to return these too.
        """
        from quorum.inference.clinical import clinical_constants

        samples = self._samples
        image = self._read(index)
        geometry = samples.geometry(index)
        coverage = image.coverage
        weights = None
        if native:
            weights = grid_weights(geometry, samples.prediction_grid(index))
            geometry = native.geometry
            coverage = native.coverage | samples.is_sparse[index]

        clinical = _clinical_columns(samples, index, self._first_model)
        result = self._segmenter.segment(
            image,
            clinical_constants(clinical, self._segmenter.model),
            weights=weights,
            spacing_mm=geometry.spacing_mm,
            coverage=coverage,
            storage=io.BytesIO() if keeps_probabilities else None,
        )
        unit = SizeUnit.of(geometry, has_spacing=samples.legend.has_spacing is not False)
        for removal in result.removals:
            LOG.info("%s: %s", samples.sample_id[index], removal.describe(unit))
        for name, size_vox in result.dropped_vox.items():
            size = unit.describe(size_vox)
            LOG.info("%s: dropped %s of %s", samples.sample_id[index], size, name)
        probabilities = None
        if maps := result.probabilities:
            by_structure = [maps.of(number) for number in range(result.masks.num_structures)]
            probabilities = np.stack(by_structure) * coverage
        return SegmentedSample(
            result.masks.without(~coverage),
            probabilities,
            result.agreements,
            result.confidences,
            result.objects,
            result.num_specks,
            result.foreground,
        )

    def _read(self, index: int) -> NetworkImage:
        coverage = self._samples.array("coverage", index) > 0
        # Sparse masks leave most of the image uncovered, although it has data.
        coverage |= self._samples.is_sparse[index]
        corners = self._samples.columns["coverage_box"][index].tolist()
        box = tuple(map(slice, corners[:3], corners[3:])) if any(corners) else None
        settings = self._first_model.settings
        if settings.inputs == "coverage":
            return _CoverageImage(coverage[None], coverage, window=settings.intensity_window)
        return NetworkImage(self._samples.array("image", index), coverage, box)


class MaskSampler:
    """Samples several masks of each nodule from a probabilistic network.

    Args:
        model: A model for which `num_sampled_masks` isn't 0.
        samples: The nodules.
        seed: With a nodule's id, it decides the random numbers.
    """

    def __init__(self, model: TrainedModel, samples: SampleSet, seed: int) -> None:
        self._settings = model.settings
        self._samples = samples
        self._seed = seed
        self._device = choose_device()
        self._network = cast(SamplesMasks, model.load_network(self._device))

    def sample(self, index: int, box: IntArray) -> BoolArray:
        """Sample masks of a nodule, (masks, z, y, x), in the crop `box`: z0 y0 x0 z1 y1 x1.

        A mask is where the probability of the network's first head exceeds one half.
        """
        store = load_store(self._samples, [index], device=self._device)
        spec = fixed_spec([0], [box[:3].tolist()])
        inputs = crop_batch(store, spec, self._settings.crop_vox, self._settings).inputs
        generator = nodule_generator(self._samples.stable_id(index), self._seed)
        torch_generator = torch.Generator().manual_seed(int(generator.integers(2**63)))
        with torch.inference_mode():
            logits = self._network.sample(inputs, torch_generator)
        return (logits[:, 0] > 0).cpu().numpy()


def num_sampled_masks(model: TrainedModel) -> int:
    """Return how many masks a model samples per nodule; 0 if it is deterministic."""
    return 0 if model.is_baseline else model.settings.network.num_sampled_masks


def joint_operating_point(points: Sequence[OperatingPoint]) -> OperatingPoint:
    """Return an ensemble's operating point: the mean threshold, the majority's postprocessing."""
    chosen_steps = [step for point in points for step in steps_of(point.postprocess)]
    majority_steps = [step for step in STEPS if chosen_steps.count(step) > len(points) / 2]
    threshold = float(np.mean([point.threshold for point in points]))
    return OperatingPoint(threshold=threshold, postprocess=choice_of(majority_steps))


@dataclass(frozen=True, eq=False, kw_only=True)
class _CoverageImage(NetworkImage):
    """What a negative control sees: the top of its window where the image has data."""

    window: tuple[float, float]

    def crop(
        self, start: Sequence[int], crop_vox: Sequence[int], constants: Sequence[float] = ()
    ) -> FloatArray:
        crop = super().crop(start, crop_vox, constants)
        lowest, highest = self.window
        crop[0] = np.where(paste(self.coverage, np.negative(start), crop_vox), highest, lowest)
        return crop


class _ClickOutputs(NamedTuple):
    """What one model predicts for each click on a nodule, before post-processing."""

    boxes: IntArray
    """What it saw of the cube: (click, 6), as z0 y0 x0 z1 y1 x1."""
    probabilities: FloatArray
    """Inside these boxes: (click, z, y, x)."""
    images: FloatArray
    """The network's inputs, in the same shape. The conditional random field needs them."""


class _Network:
    """A network in an ensemble. It sees a crop around each click, kept inside the stored cube."""

    def __init__(self, model: TrainedModel, samples: SampleSet, *, allow_flips: bool) -> None:
        self._model = model
        self._settings = model.settings
        self._samples = samples
        self._network = load_predictor_for(model, samples)
        self._calibration = model.calibration_as(NoduleCalibration)
        self.operating_point = self._calibration.operating_point(allow_flips)

    def predict(self, index: int, clicks: FloatArray) -> _ClickOutputs:
        """Return the probabilities in the crop around each of a nodule's clicks (click, zyx)."""
        crop_vox = self._settings.crop_vox
        starts = crop_starts(clicks, crop_vox, self._samples.shape_vox)
        store = load_store(self._samples, [index], device=self._network.device)
        clinical = _clinical_columns(self._samples, index, self._model)
        probabilities, images = crop_probability(
            self._network.predict,
            with_clinical(store, clinical, self._model.run.clinical),
            starts=starts,
            settings=self._settings,
            flips=flip_sets(self._settings.flip_axes if self.operating_point.is_flipped else ()),
            temperature=self._calibration.temperature,
        )
        boxes = np.concatenate([starts, starts + np.array(crop_vox)], axis=1)
        return _ClickOutputs(boxes, probabilities.cpu().numpy(), images.cpu().numpy())


class _Baseline:
    """A baseline with the interface of `_Network`. It sees the whole cube, not a crop."""

    operating_point = _BASELINE_OPERATING_POINT

    def __init__(self, model: TrainedModel, samples: SampleSet) -> None:
        self._model = model
        self._samples = samples

    def predict(self, index: int, clicks: FloatArray) -> _ClickOutputs:
        """Return a mask of the whole cube, as 0 and 1, for each of the clicks (click, zyx)."""
        masks = []
        for click in clicks:
            case = load_case(self._samples, index, click)
            # Only the baseline `ball_oracle` uses the true centre. To give it the same error as the
            # other methods, the centre moves by this click's offset from the first click.
            case = replace(case, center=case.center + (click - clicks[0]))
            masks.append(apply_baseline(self._model.settings.method, self._model.numbers, case))
        probabilities = np.stack(masks).astype(np.float32)
        whole_box = [0, 0, 0, *self._samples.shape_vox]
        boxes = np.tile(whole_box, (len(clicks), 1))
        blank_images = np.zeros_like(probabilities)
        return _ClickOutputs(boxes, probabilities, images=blank_images)


def _clinical_columns(samples: SampleSet, index: int, model: TrainedModel) -> dict[str, Array]:
    return {name: samples.columns[name][[index]] for name in model.run.clinical}
