"""Segment a study's samples with one run or an ensemble: around clicks, or in whole images."""

import io
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import cast

import numpy as np
import torch

from quorum.config.evaluation import PredictionConfig
from quorum.core.array_backend import DeviceArray
from quorum.core.arrays import BoolArray, FloatArray, IntArray, paste
from quorum.core.logs import LOG
from quorum.data.samples.clicks import click_points, crop_starts, nodule_generator
from quorum.data.samples.native_masks import NativeImageMasks
from quorum.data.samples.shards import SampleSet
from quorum.images.resampling import grid_weights
from quorum.inference.crops import NetworkImage
from quorum.inference.description import (
    ModelDescription,
    clinical_constants,
)
from quorum.inference.mask_rule import MaskRule
from quorum.inference.point_postprocessing import (
    NONE,
    PointRule,
    joint_rule,
)
from quorum.inference.point_segmenting import PointSegmenter, combine_runs
from quorum.inference.postprocessing import SizeUnit
from quorum.inference.segmenting import Segmentation, Segmenter
from quorum.learning.baselines.rules import apply_baseline, load_case
from quorum.learning.networks import SamplesMasks
from quorum.learning.training.added_inputs import add_clinical, crop_positions
from quorum.learning.training.batches import fixed_spec
from quorum.learning.training.crops import check_size, crop_batch
from quorum.learning.training.devices import choose_device
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.store import load_store
from quorum.results.prediction.ensembles import without_flips
from quorum.results.prediction.graphs.point_segmenter import PointGraph
from quorum.results.prediction.graphs.segmenter import SegmenterGraph
from quorum.results.prediction.networks import load_networks
from quorum.results.prediction.prediction_files import PredictedMask

# A baseline predicts 0 or 1.
_BASELINE_RULE = PointRule(threshold=0.5)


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
        self._models = models
        self._segmenter = None
        joint = _BASELINE_RULE
        if not models[0].is_baseline:
            check_size(models[0].settings, samples)
            applied = models if config.flips else list(map(without_flips, models))
            self._segmenter = PointSegmenter(*load_networks(PointGraph, applied))
            joint = joint_rule(self._segmenter.model.rules)
        self.threshold = joint.threshold
        self.postprocess = joint.postprocess

    def segment(self, index: int) -> Iterator[PredictedMask]:
        """Yield a nodule's prediction for each of the clicks' offsets."""
        clicks = click_points(self._samples, index, offsets_mm=self._config.click_offsets_mm)
        yield from self.segment_at(index, clicks)

    def segment_at(self, index: int, clicks: FloatArray) -> Iterator[PredictedMask]:
        """Yield a nodule's prediction for each click: fractional indices (z, y, x), (n, 3).

        Networks see a crop around the click, kept inside the cube. Baselines see the whole cube.
        """
        if self._segmenter is None:
            yield from self._apply_baselines(index, clicks)
            return
        samples, model = self._samples, self._segmenter.model
        image = _read_image(samples, index, self._models[0])
        clinical = _clinical_constants(samples, index, model)
        starts = crop_starts(clicks, model.crop_vox, samples.shape_vox)
        crops = []
        for start in starts.tolist():
            position = self._position(index, start, model.crop_vox) if model.takes_position else []
            crops.append(image.crop(start, model.crop_vox, [*position, *clinical]))
        masks = self._segmenter.segment(np.stack(crops), clicks - starts)
        for click, start, mask in zip(clicks, starts, masks, strict=True):
            yield PredictedMask(click, np.append(start, start + model.crop_vox), *mask)

    def _position(self, index: int, start: list[int], crop_vox: Sequence[int]) -> list[float]:
        of_cube = torch.from_numpy(self._samples.columns["position"][[index]])
        spec = fixed_spec([0], [start])
        return crop_positions(of_cube, self._samples.shape_vox, spec, crop_vox)[0].tolist()

    def _apply_baselines(self, index: int, clicks: FloatArray) -> Iterator[PredictedMask]:
        whole_box = np.array([0, 0, 0, *self._samples.shape_vox])
        rules = [_BASELINE_RULE] * len(self._models)
        for click in clicks:
            case = load_case(self._samples, index, click)
            # Only the baseline `ball_oracle` uses the true centre. To give it the same error as the
            # other methods, the centre moves by this click's offset from the first click.
            case = replace(case, center=case.center + (click - clicks[0]))
            masks = [apply_baseline(run.settings.method, run.numbers, case) for run in self._models]
            by_run = np.array(masks, np.float32)
            blank_image = np.zeros_like(by_run[0])
            mask, _, agreement = combine_runs(by_run, rules, blank_image, click)
            yield PredictedMask(click, whole_box, mask, dice_between_runs=agreement)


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
        self._first_model = models[0]
        self._segmenter = Segmenter(*load_networks(SegmenterGraph, models))
        self._samples = samples
        self.threshold = MaskRule.of(self._segmenter.model).thresholds

    def segment(
        self,
        index: int,
        native: NativeImageMasks | None = None,
        *,
        keeps_probabilities: bool = False,
    ) -> Segmentation:
        """Return an image's prediction, made as for a new one. Its masks end where its data do.

        What post-processing removes is logged with its size.

        Args:
            index: The sample.
            native: Its `native_masks`, to get the prediction on their grid and not on the sample's.
            keeps_probabilities: Whether to return these too.
        """
        samples = self._samples
        image = _read_image(samples, index, self._first_model)
        geometry = samples.geometry(index)
        coverage = image.coverage
        weights = None
        if native:
            weights = grid_weights(geometry, samples.prediction_grid(index))
            geometry = native.geometry
            coverage = native.coverage | samples.is_sparse[index]

        result = self._segmenter.segment(
            image,
            _clinical_constants(samples, index, self._segmenter.model),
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
        return result._replace(masks=result.masks.without(~coverage))


class MaskSampler:
    """Samples several masks of each nodule from a probabilistic network.

    Args:
        model: A model for which `num_sampled_masks` isn't 0.
        samples: The nodules.
        seed: With a nodule's id, it decides the random numbers.
    """

    def __init__(self, model: TrainedModel, samples: SampleSet, seed: int) -> None:
        add_clinical(samples, model.run.clinical)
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


@dataclass(frozen=True, eq=False, kw_only=True)
class _CoverageImage(NetworkImage):
    """What a negative control sees: the top of its window where the image has data."""

    window: tuple[float, float]

    def crops(
        self,
        starts: Sequence[Sequence[int]],
        crop_vox: Sequence[int],
        constants: Sequence[float] = (),
    ) -> DeviceArray:
        crops = super().crops(starts, crop_vox, constants)
        lowest, highest = np.array(self.window, np.float32)
        has_data = [paste(self.coverage, np.negative(start), crop_vox) for start in starts]
        crops[:, 0] = self.backend.from_numpy(np.where(has_data, highest, lowest))
        return crops


def _read_image(samples: SampleSet, index: int, model: TrainedModel) -> NetworkImage:
    coverage = samples.array("coverage", index) > 0
    # Sparse masks leave most of the image uncovered, although it has data.
    coverage |= samples.is_sparse[index]
    corners = samples.columns["coverage_box"][index].tolist()
    box = tuple(map(slice, corners[:3], corners[3:])) if any(corners) else None
    if model.settings.inputs == "coverage":
        return _CoverageImage(coverage[None], coverage, window=model.settings.first_window)
    return NetworkImage(samples.array("image", index), coverage, box)


def _clinical_constants(samples: SampleSet, index: int, model: ModelDescription) -> list[float]:
    columns = {name: samples.columns[name][[index]] for name in model.clinical}
    return clinical_constants(columns, model)
