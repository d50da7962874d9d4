"""Learn to turn each image into its target, at full resolution."""

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pandas as pd
import torch
from torch import Tensor, nn

from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.data.samples.fields import EXPOSURES, TARGET
from quorum.data.samples.shards import SampleSet
from quorum.images.legend import RELATIVE, Channel
from quorum.inference.crops import NetworkImage
from quorum.learning.planning.fingerprint import spread_out
from quorum.learning.training.adversarial import TaskWithCritic
from quorum.learning.training.augmentation import normalize
from quorum.learning.training.batches import BatchKey, BatchSpec, fixed_spec
from quorum.learning.training.crops import EVALUATION_BATCH_SIZE, crop_batch
from quorum.learning.training.degradation import vary_degradation
from quorum.learning.training.precision import Predict
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import DEFAULT_ARRAYS, Store, Stores
from quorum.learning.training.task import AnyTask, Calibration, Metrics, Task, TrainingContext
from quorum.metrics.bootstrap import Bootstrap
from quorum_restoration.measures import Reference
from quorum_restoration.tasks.image_to_image import ImageToImageConfig
from quorum_restoration.tasks.image_to_image.restorer import (
    Restorer,
    scales_of,
    scales_of_window,
    standardize,
    unstandardize,
)
from quorum_restoration.tasks.image_to_image.scores import HeldOutPair, score_pairs, summarize_pairs
from quorum_restoration.windows import restore_image

_NUM_VALIDATION_SAMPLES = 32
_NUM_EXAMPLE_SAMPLES = 16
_NUM_EXAMPLE_VOXELS = 10_000
# ASSUME: a crop whose image is nearly right, such as one of air, counts as if it had this share of
# its batch's median error (choice).
_MIN_ERROR_SHARE = 0.25
# Keeps the root of a perfect crop's error differentiable.
_MIN_SQUARED_ERROR = 1e-8


class PairBatch(NamedTuple):
    """Crops of images and of their targets. The tensors are float32 (batch, channel, z, y, x)."""

    inputs: Tensor
    """The images, from -1 to 1 within the window."""
    targets: Tensor
    """On the samples' scale."""
    counted: Tensor
    """1 where a voxel counts, else 0. It has one channel."""
    error_scale: Tensor
    """By what each crop's error is divided, (batch,)."""


class TargetCalibration(Calibration):
    """What the network's outputs stand for."""

    units: tuple[str, ...]
    """The unit of each of the target's channels."""
    is_same_contrast: bool
    """Whether the outputs have the scale of each image itself."""
    scales: tuple[tuple[float, float], ...]
    """If not: each channel's median offset and gain among the training targets."""
    exposures: tuple[tuple[float, float], ...] = ()
    """If so: each channel's `Exposure`, if the targets are brighter or darker than the images."""


class ImageToImageTask(Task[PairBatch, TargetCalibration]):
    """One output for each of the target's channels, whose units are the run's `classes`.

    Attributes:
        is_same_contrast: Whether images and targets differ only in fine detail. `select` sets it.
        exposures: Those of the targets, if they also differ in that.
    """

    arrays = (*DEFAULT_ARRAYS, TARGET)
    columns = ("target_scale",)

    def __init__(self, run: RunSpec, config: ImageToImageConfig) -> None:
        super().__init__(run)
        self.config = config
        self.is_same_contrast = False
        self.exposures: tuple[tuple[float, float], ...] = ()
        self._image_scale = scales_of(self.image_units)
        self._target_scale = scales_of(self.target_units)

    @property
    def image_units(self) -> tuple[str, ...]:
        """The unit of each of the image's channels."""
        return tuple(channel.unit for channel in self.run.channels)

    @property
    def target_units(self) -> tuple[str, ...]:
        """The unit of each of the target's channels."""
        return self.run.classes or self.image_units

    def select(self, samples: SampleSet, indices: list[int], part_name: str) -> list[int]:
        """Note what the targets are, and return all the indices.

        Raises:
            InputError: If the samples have no targets.
        """
        if TARGET not in samples.arrays:
            raise InputError(
                f"the experiment {self.run.experiment.name} turns images into their targets, but "
                "the data set has none",
                "a folder with a second image for each case",
                "add a line such as targets: 'full_dose/{case}.nii.gz' to the file quorum.yaml in "
                "your data folder",
            )
        self.is_same_contrast = bool(samples.columns["is_same_contrast"][0])
        units = str(samples.columns["target_units"][0]).split("|")
        self.run = self.run.replace(classes=tuple(units))
        if EXPOSURES in samples.columns:
            self.exposures = tuple(map(tuple, samples.columns[EXPOSURES][0].tolist()))
        if self.is_same_contrast:
            self._target_scale = self._image_scale
        elif indices and any(Channel("", unit).is_physical for unit in (*self.image_units, *units)):
            # A run selects its training samples last.
            self._image_scale = scales_of(self.image_units, _some_values(samples, indices, "image"))
            self._target_scale = scales_of(units, _some_values(samples, indices, TARGET))
        else:
            self._target_scale = scales_of(units)
        return indices

    def num_inputs(self) -> int:
        """Return two for each channel: its values, and their fine detail."""
        return 2 * self.run.num_channels

    def num_outputs(self) -> int:
        """Return the number of the target's channels."""
        return len(self.target_units)

    def build_network(self, seed: int, device: str = "cpu") -> nn.Module:
        """Return the experiment's network inside a `Restorer`."""
        return Restorer(
            super().build_network(seed, device),
            self.settings.intensity_window,
            self._image_scale,
            self._target_scale,
            is_same_contrast=self.is_same_contrast,
        )

    def sample_batch(self, store: Store, key: BatchKey) -> BatchSpec:
        """Return random crops and flips, and no other augmentation."""
        spec = super().sample_batch(store, key)
        plain = fixed_spec(spec.sample, spec.start, spec.is_flipped)
        return replace(plain, noise_seed=spec.noise_seed)

    def make_batch(self, store: Store, spec: BatchSpec) -> PairBatch:
        """Return a batch's crops, of which some are more or less degraded than in their files."""
        return self._crop_pairs(store, spec, self.config.varied_share)

    def shown_maps(self, batch: PairBatch) -> list[Tensor]:
        """Return the images and their targets."""
        return [self._standard_images(batch), self._standard_targets(batch.targets)]

    def loss(self, trainer: TrainingContext, batch: PairBatch) -> Tensor:
        """Return the crops' mean relative error."""
        return _relative_errors(trainer.predict(batch.inputs), batch).mean()

    def validate(self, predict: Predict, store: Store) -> Metrics:
        """Return the loss in the central crops of some samples."""
        rows = torch.tensor(spread_out(range(len(store)), _NUM_VALIDATION_SAMPLES))
        crop_vox = torch.tensor(self.settings.train_crop_vox)
        errors = []
        for part in rows.split(EVALUATION_BATCH_SIZE):
            spec = fixed_spec(part, (store.columns["size_vox"][part] - crop_vox) // 2)
            batch = self._crop_pairs(*self.read_batch(store, spec), varied_share=0)
            errors.append(_relative_errors(predict(batch.inputs), batch))
        return {"loss": float(torch.cat(errors).mean())}

    def calibration_type(self) -> type[Calibration]:
        """Return `TargetCalibration`."""
        return TargetCalibration

    def calibrate(self, predict: Predict, stores: Stores) -> TargetCalibration:
        """Return the targets' units and their usual scale."""
        scales = np.median(stores.train.columns["target_scale"].numpy(), axis=0)
        return TargetCalibration(
            units=self.target_units,
            is_same_contrast=self.is_same_contrast,
            scales=tuple(map(tuple, scales.tolist())),
            exposures=self.exposures,
        )

    def score(self, predict: Predict, store: Store, calibration: TargetCalibration) -> pd.DataFrame:
        """Return each image's measures: restored, unchanged and filtered."""
        return score_pairs(
            lambda index: self._held_out_pair(predict, store.part(index, index + 1), calibration),
            len(store),
        )

    def summarize(
        self, scores: pd.DataFrame, *, resamples: int, seed: int
    ) -> dict[str, pd.DataFrame]:
        """Return the images' measures, their means with intervals, and some pictures."""
        return summarize_pairs(scores, Bootstrap(resamples, seed))

    def _crop_pairs(self, store: Store, spec: BatchSpec, varied_share: float) -> PairBatch:
        window = self.settings.intensity_window
        crops = crop_batch(store, spec, self.settings.train_crop_vox, self.settings)
        targets, counted = crops.masks[TARGET], crops.is_valid[:, None].float()
        if not self.is_same_contrast:
            spread = self._target_scale[1].mean().expand(len(targets))
            return PairBatch(crops.inputs, targets, counted, spread.to(targets.device))

        images = unstandardize(crops.inputs, scales_of_window(window))
        targets = torch.where(counted > 0, targets, images)
        varied = vary_degradation(images, targets, varied_share, spec.noise_seed)
        # As in the mean PSNR, halving a faint noise counts as much as halving a strong one.
        errors = torch.maximum(
            *(_root_mean_square(each - targets, counted) for each in (images, varied))
        )
        error_scale = errors.clamp(min=_MIN_ERROR_SHARE * errors.median()).clamp(min=1)
        return PairBatch(normalize(varied, window), targets, counted, error_scale)

    def _standard_images(self, batch: PairBatch) -> Tensor:
        images = unstandardize(batch.inputs, scales_of_window(self.settings.intensity_window))
        return standardize(images, self._image_scale)

    def _standard_targets(self, targets: Tensor) -> Tensor:
        return standardize(targets, self._target_scale)

    def _held_out_pair(
        self, predict: Predict, sample: Store, calibration: TargetCalibration
    ) -> HeldOutPair:
        arrays = {name: array[0].cpu().numpy() for name, array in sample.arrays.items()}
        device = sample.arrays["image"].device
        is_counted = arrays["coverage"] > 0
        corners = sample.columns["coverage_box"][0].tolist()
        box = tuple(map(slice, corners[:3], corners[3:]))
        is_row_marked = sample.columns["label_table"][0].any(dim=1).bool().numpy()
        is_marked = is_row_marked[arrays["label_map"]]

        def restore_crop(crop: FloatArray) -> FloatArray:
            inputs = normalize(torch.from_numpy(crop).to(device), self.settings.intensity_window)
            return predict(inputs[None])[0].cpu().numpy()

        def restore(values: FloatArray) -> FloatArray:
            image = NetworkImage(values, is_counted, box)
            return restore_image(restore_crop, image, self.settings.crop_vox, self.num_outputs())

        unit = calibration.units[0]
        gain = float(sample.columns["target_scale"][0, 0, 1])
        return HeldOutPair(
            sample_id=sample.sample_id[0],
            image=arrays["image"].astype(np.float32),
            reference=Reference(arrays[TARGET], is_counted, is_marked & is_counted),
            restore=restore,
            unit=unit,
            gain=None if unit == RELATIVE else gain,
            is_same_contrast=calibration.is_same_contrast,
        )


class AdversarialImageTask(TaskWithCritic[PairBatch, TargetCalibration], ImageToImageTask):
    """With a critic that sees each image beside its target, or beside the network's result."""

    def num_critic_inputs(self) -> int:
        """Return the channels of the image and of the target."""
        return self.run.num_channels + self.num_outputs()

    def critic_inputs(self, trainer: TrainingContext, batch: PairBatch) -> tuple[Tensor, Tensor]:
        """Return the images with their targets, and with the network's results."""
        restored = trainer.predict(batch.inputs)
        return self._beside_images(batch.targets, batch), self._beside_images(restored, batch)

    def loss(self, trainer: TrainingContext, batch: PairBatch) -> Tensor:
        """Return the crops' mean relative error, plus the weighted adversarial loss."""
        restored = trainer.predict(batch.inputs)
        adversarial_loss = self.adversarial_loss(trainer, self._beside_images(restored, batch))
        error = _relative_errors(restored, batch).mean()
        return error + self.config.adversarial_weight * adversarial_loss

    def _beside_images(self, results: Tensor, batch: PairBatch) -> Tensor:
        channels = [self._standard_images(batch), self._standard_targets(results)]
        return torch.cat(channels, dim=1) * batch.counted


def create(run: RunSpec, config: ImageToImageConfig) -> AnyTask:
    """Return the task that trains and scores a run's network."""
    return (AdversarialImageTask if config.adversarial_weight else ImageToImageTask)(run, config)


def _some_values(samples: SampleSet, indices: Sequence[int], name: str) -> FloatArray:
    """Return covered values (channel, n) of one array, from all over some samples."""
    parts = []
    for index in spread_out(indices, _NUM_EXAMPLE_SAMPLES):
        values = samples.array(name, index)[:, samples.coverage(index) > 0]
        parts.append(values[:, :: values.shape[1] // _NUM_EXAMPLE_VOXELS | 1])
    return np.concatenate(parts, axis=1, dtype=np.float32)


def _relative_errors(restored: Tensor, batch: PairBatch) -> Tensor:
    return _root_mean_square(restored - batch.targets, batch.counted) / batch.error_scale


def _root_mean_square(differences: Tensor, counted: Tensor) -> Tensor:
    """Return that of each crop's counted voxels, (batch,)."""
    squares = (differences.square().mean(dim=1, keepdim=True) * counted).flatten(1).sum(dim=1)
    return (squares / counted.flatten(1).sum(dim=1).clamp(min=1) + _MIN_SQUARED_ERROR).sqrt()
