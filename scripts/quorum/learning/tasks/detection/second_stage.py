"""Train a detector's second stage to separate nodules from the first stage's false positives.

Source: false positive reduction, Setio 2017, doi 10.1016/j.media.2017.06.015.
"""

import heapq
import math
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
import torch
from scipy.spatial.transform import Rotation
from torch import Tensor
from torch.nn.functional import binary_cross_entropy_with_logits

from quorum.chest.peaks import find_peaks
from quorum.config.training import TrainingConfig
from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.core.logs import progress
from quorum.data.datasets import ONLY_TRAINED
from quorum.learning.networks.two_stage_detector.model import (
    TwoStageDetector,
    patch_offsets_vox,
    sample_patches,
)
from quorum.learning.tasks.detection import DetectionConfig
from quorum.learning.tasks.detection.candidates import heat_map
from quorum.learning.tasks.detection.task import (
    SUBSOLID_BELOW,
    DetectionBatch,
    DetectionTask,
    SearchedImage,
    counted_boxes,
    evaluation_mode,
    nodule_weights,
    which_are_cubes,
)
from quorum.learning.training.augmentation import by_channel
from quorum.learning.training.batches import BatchKey, BatchSpec, Stream, fixed_spec
from quorum.learning.training.precision import Predict
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import MemoryStore, Store
from quorum.learning.training.task import AnyTask, StepLosses, TrainingContext

# Holds a patch at any angle, but for its corners.
_CROP_VOX = 44
# ASSUME: the most probable false positives are kept; 4,000 crops take 0.7 GB (choice).
_NEGATIVES_PER_SCAN = 300
_NEGATIVES_PER_CUBE = 3
_MAX_NEGATIVES = 4000
# ASSUME: a peak is false if it is this far from each mark's box, and from the image's faces.
_MARK_MARGIN_VOX = 4
_FACE_MARGIN_VOX = 7
# ASSUME: in a scan without complete marks, a more probable peak may well be a nodule.
_MAX_UNREAD_PROBABILITY = 0.5
# ASSUME: a false positive is sampled in proportion to the cube root of its probability (choice).
_NEGATIVE_WEIGHT_POWER = 1 / 3
_NODULE_SHARE = 3 / 8
# ASSUME: a peak misses a nodule's centre by an eighth of the diameter, and at least by this much.
_MIN_JITTER_VOX = 0.75
_JITTER_PER_DIAMETER = 0.125
# ASSUME: patches are rotated freely around z, and tilted, stretched and zoomed by this much.
_TILT_SIGMA_RAD = 0.3
_MAX_STRETCH = 0.12
_ZOOM_RANGE = (0.9, 1.25)
# The enlargement and both margins were chosen after LIDC-IDRI-0002's ground glass was missed.
# ASSUME: large subsolid nodules are rare, so every second one is enlarged, up to these limits.
_MAX_ENLARGEMENT = 2.5
_MAX_ENLARGED_VOX = 28.0
# ASSUME: missing a large nodule costs more, so within this range of diameters, its logit must be
# higher by 2 for each doubling.
_MARGIN_DIAMETERS_VOX = (6.0, 24.0)
_MARGIN_PER_DOUBLING = 2.0
# ASSUME: the first stage underrates subsolid nodules, so theirs must be higher by another 2.
_SUBSOLID_MARGIN = 2.0


class SecondStageExample(NamedTuple):
    """A nodule or a false positive."""

    crop: Tensor
    """The inputs around it: float16 (channel, z, y, x), on the CPU."""
    center_vox: FloatArray
    """Its position in the crop."""
    weight: float
    """How often it is sampled, relative to others of its class."""
    diameter_vox: float = 0.0
    """0 for a false positive."""
    is_subsolid: bool = False


class PatchBatch(NamedTuple):
    """What the classifier learns from in one step."""

    patches: Tensor
    """(batch, channel, z, y, x)."""
    labels: Tensor
    """float32 (batch,): 1 for a nodule, else 0."""
    margins: Tensor
    """What the loss takes off each logit: (batch,)."""


@dataclass(frozen=True)
class SecondStageData:
    """All that a second stage learns from."""

    nodules: list[SecondStageExample]
    false_positives: list[SecondStageExample]

    def batch(self, settings: TrainingConfig, rng: np.random.Generator) -> PatchBatch:
        """Return `batch_size` random examples, each in a random pose."""
        num_nodules = math.ceil(_NODULE_SHARE * settings.batch_size)
        chosen = _choose(self.nodules, num_nodules, rng)
        chosen += _choose(self.false_positives, settings.batch_size - num_nodules, rng)
        crops = torch.stack([example.crop for example in chosen])
        zooms = np.array([_random_zoom(example, rng) for example in chosen])
        patches = sample_patches(crops, _random_points(chosen, zooms, rng)[:, None])

        diameters_vox = zooms * [example.diameter_vox for example in chosen]
        doublings = np.log2(diameters_vox.clip(*_MARGIN_DIAMETERS_VOX) / _MARGIN_DIAMETERS_VOX[0])
        is_subsolid = np.array([example.is_subsolid for example in chosen])
        margins = _MARGIN_PER_DOUBLING * doublings + _SUBSOLID_MARGIN * is_subsolid
        return PatchBatch(
            patches=_vary_intensity(patches, settings, rng),
            labels=(torch.arange(len(chosen)) < num_nodules).float(),
            margins=torch.from_numpy(margins).float(),
        )


class SecondStageTask(DetectionTask):
    """Trains the classifier of a `two_stage_detector`, and is scored like any detector.

    Its batches come from memory, not from the store. The first stage stays as it is,
    so a resumed run finds the same examples again.
    """

    _examples: SecondStageData | None = None

    def sample_batch(self, store: Store, key: BatchKey) -> BatchSpec:
        """Return no crop of the store."""
        return fixed_spec([], [])

    def read_batch(self, store: Store, spec: BatchSpec) -> tuple[Store, BatchSpec]:
        """Read nothing."""
        return MemoryStore([], {}, {}, store.shape_vox), spec

    def training_step(
        self, trainer: TrainingContext, batches: Iterable[DetectionBatch]
    ) -> StepLosses:
        """Update the classifier once. The first call searches all training samples."""
        network = trainer.network
        assert isinstance(network, TwoStageDetector)
        if self._examples is None:
            with evaluation_mode(network):
                first_stage = trainer.speed.predictor(network.features)
                self._examples = self.find_examples(first_stage, trainer.stores.train)

        classify = trainer.speed.predictor(network.classifier)
        rng = trainer.rng(Stream.NODULES)

        def patch_loss(trainer: TrainingContext, batch: Iterable[Tensor]) -> Tensor:
            patches, labels, margins = (tensor.to(trainer.device) for tensor in batch)
            return binary_cross_entropy_with_logits(classify(patches) - margins, labels)

        num_batches = self.settings.accumulate_batches
        patch_batches = (self._examples.batch(self.settings, rng) for _ in range(num_batches))
        loss = trainer.backward(patch_loss, patch_batches)
        trainer.update(trainer.optimizers[0])
        return {"loss": loss}

    def find_examples(self, first_stage: Predict, store: Store) -> SecondStageData:
        """Return the nodules of a store, and the first stage's false positives in it.

        Raises:
            InputError: If either are lacking.
        """
        nodules: list[SecondStageExample] = []
        negatives: list[SecondStageExample] = []
        for row in progress(range(len(store)), "searching for false positives", len(store)):
            scan = store.part(row, row + 1)
            image = self.searched_image(scan)
            nodules += self._nodules(scan, image)
            negatives += self._false_positives(first_stage, scan, image)
            negatives = heapq.nlargest(
                _MAX_NEGATIVES, negatives, key=lambda example: example.weight
            )
        if not nodules or not negatives:
            raise InputError(
                "the detector's second stage, which learns to reject the first stage's false "
                f"positives, has {len(nodules)} nodules and {len(negatives)} false positives to "
                "learn from",
                "at least one of each among the first stage's detections",
                "add more scans, or train only the first stage (the experiment local_detector)",
            )
        return SecondStageData(nodules, negatives)

    def _nodules(self, scan: Store, image: SearchedImage) -> Iterator[SecondStageExample]:
        weights = nodule_weights(scan, self.run.spacing_zyx_mm[0])[0]
        boxes = counted_boxes(scan, 0).numpy()
        for index in np.flatnonzero(np.isfinite(boxes[:, 0])):
            low, high = boxes[index].reshape(2, 3) - image.start_vox
            yield SecondStageExample(
                *_crop_around(image, (low + high - 1) / 2),
                weight=weights[index],
                diameter_vox=(high - low).mean(),
                is_subsolid=bool(scan.columns["texture"][0, index] < SUBSOLID_BELOW),
            )

    def _false_positives(
        self, first_stage: Predict, scan: Store, image: SearchedImage
    ) -> Iterator[SecondStageExample]:
        stride = self.settings.network.output_stride
        heat = heat_map(first_stage, image.inputs, self.settings.network)
        peaks = find_peaks(heat, image.lungs[::stride, ::stride, ::stride], _NEGATIVES_PER_SCAN)
        centers_vox = stride * peaks.centers_vox + (stride - 1) / 2
        last_vox = np.array(image.lungs.shape) - 1

        boxes = scan.columns["nodules"][0].numpy().reshape(-1, 2, 3) - image.start_vox
        gaps_vox = np.maximum(
            boxes[:, 0] - centers_vox[:, None], centers_vox[:, None] - boxes[:, 1]
        )
        is_false = ~(gaps_vox.max(axis=2) < _MARK_MARGIN_VOX).any(axis=1)
        is_false &= image.is_valid[*np.minimum(centers_vox.astype(int), last_vox).T]
        if ONLY_TRAINED.name in scan.columns and scan.columns[ONLY_TRAINED.name][0]:
            is_false &= peaks.probabilities < _MAX_UNREAD_PROBABILITY
        if which_are_cubes(scan)[0]:
            is_false &= np.minimum(centers_vox, last_vox - centers_vox).min(1) >= _FACE_MARGIN_VOX
            is_false &= np.cumsum(is_false) <= _NEGATIVES_PER_CUBE

        weights = peaks.probabilities**_NEGATIVE_WEIGHT_POWER
        for center_vox, weight in zip(centers_vox[is_false], weights[is_false], strict=True):
            yield SecondStageExample(*_crop_around(image, center_vox), weight)


def create(run: RunSpec, config: DetectionConfig) -> AnyTask:
    """Return the task that trains a run's second stage, and scores both."""
    return SecondStageTask(run)


def _crop_around(image: SearchedImage, center_vox: FloatArray) -> tuple[Tensor, FloatArray]:
    """Return an example's crop, and the centre's position in it. Edge voxels are repeated."""
    start_vox = np.ceil(center_vox).astype(int) - _CROP_VOX // 2
    z, y, x = (
        torch.arange(start, start + _CROP_VOX, device=image.inputs.device).clamp(0, side - 1)
        for start, side in zip(start_vox, image.lungs.shape, strict=True)
    )
    crop = image.inputs[0][:, z[:, None, None], y[:, None], x]
    return crop.cpu().half(), center_vox - start_vox


def _choose(
    examples: list[SecondStageExample], count: int, rng: np.random.Generator
) -> list[SecondStageExample]:
    weights = np.array([example.weight for example in examples], float)
    return [examples[row] for row in rng.choice(len(examples), count, p=weights / weights.sum())]


def _random_zoom(example: SecondStageExample, rng: np.random.Generator) -> float:
    if example.is_subsolid and rng.random() < 0.5:
        largest = np.clip(_MAX_ENLARGED_VOX / example.diameter_vox, 1, _MAX_ENLARGEMENT)
        return rng.uniform(1, float(largest))
    return rng.uniform(*_ZOOM_RANGE)


def _random_points(
    examples: list[SecondStageExample], zooms: FloatArray, rng: np.random.Generator
) -> Tensor:
    """Return the points (example, point, 3) of a patch in each crop, in a random pose."""
    count = len(examples)
    rotations_rad = rng.uniform(0, 2 * np.pi, (count, 1))
    tilts_rad = rng.normal(0, _TILT_SIGMA_RAD, (count, 2))
    # SciPy's x is the first axis, which is z here.
    matrices = Rotation.from_euler("xyz", np.hstack([rotations_rad, tilts_rad])).as_matrix()
    matrices *= rng.choice([-1, 1], (count, 1, 3))
    matrices *= rng.uniform(1 - _MAX_STRETCH, 1 + _MAX_STRETCH, (count, 1, 3))
    matrices /= zooms[:, None, None]

    diameters_vox = np.array([example.diameter_vox for example in examples])
    jitters_vox = np.maximum(_MIN_JITTER_VOX, _JITTER_PER_DIAMETER * diameters_vox)
    centers_vox = rng.normal([example.center_vox for example in examples], jitters_vox[:, None])
    offsets_vox = patch_offsets_vox() @ torch.from_numpy(matrices).float()
    return torch.from_numpy(centers_vox).float()[:, None] + offsets_vox


def _vary_intensity(patches: Tensor, settings: TrainingConfig, rng: np.random.Generator) -> Tensor:
    """Return patches with another contrast to air, a shift, and noise of up to `noise_std`."""
    limits = settings.intensity
    low_hu, high_hu = settings.first_window
    uniform = rng.uniform(-1, 1, (3, len(patches), 1, 1, 1, 1))
    scale, shift, noise_level = torch.from_numpy(uniform).float()
    noise = torch.from_numpy(rng.standard_normal(patches.shape[1:], np.float32))
    max_shift, max_scale, noise_std = (
        by_channel(amount, patches)
        for amount in (limits.max_shift, limits.max_scale, limits.noise_std)
    )
    added_hu = max_shift * shift + noise_std * noise_level * noise
    changes: Tensor = (patches + 1) * max_scale * scale + added_hu * 2 / (high_hu - low_hu)
    return patches + changes
