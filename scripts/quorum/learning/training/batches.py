"""The random choices of each batch, as a pure function of seed, batch number and process.

They are made on the CPU, by generators that are seeded for each batch. So a resumed run has the
same batches as an uninterrupted one.
"""

import functools
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import IntEnum, unique
from typing import NamedTuple, TypeAlias

import numpy as np
import torch
from numpy.typing import ArrayLike
from torch import Tensor

from quorum.agreement.voting import reader_indices
from quorum.config.training import TrainingConfig
from quorum.config.types import Spacing
from quorum.core.arrays import IntArray
from quorum.learning.training.augmentation import (
    BatchGrid,
    ImageChange,
    sample_displacement,
    sample_transforms,
)
from quorum.learning.training.store import Store

AXES = ("z", "y", "x")


@unique
class Stream(IntEnum):
    """Independent streams of random numbers: sampling from one doesn't change the others.

    Each `RandomTransformConfig` has a further one.
    """

    ORDER = 0
    CROPS = 1
    NOISE = 2
    DROPOUT = 3
    ELASTIC = 4
    LOCATIONS = 5
    """For a task that chooses the locations of its crops itself."""
    NODULES = 6
    """For a detector, which moves crops to nodules."""
    TRANSLATION = 12
    USER_TRANSFORMS = 99
    TASK = 100
    """For a task's own `training_step`."""


class BatchKey(NamedTuple):
    """Identifies a batch. All of its randomness follows from this."""

    seed: int
    """The run's seed."""
    number: int
    """How many batches this process had before it."""
    rank: int = 0
    """The number of the process."""
    world_size: int = 1
    """The number of processes."""

    @property
    def global_number(self) -> int:
        """Its number among the batches of all processes."""
        return self.number * self.world_size + self.rank

    def seeds(self, stream: int) -> list[int]:
        """Return the entropy for one of the batch's generators."""
        return [self.seed, self.number, self.rank, int(stream)]

    def rng(self, stream: int) -> np.random.Generator:
        """Return one of the batch's generators, in its initial state."""
        return np.random.default_rng(self.seeds(stream))

    def torch_seed(self, stream: Stream) -> int:
        """Return the seed for a generator of torch."""
        return int(np.random.SeedSequence(self.seeds(stream)).generate_state(1)[0])


Sampler: TypeAlias = Callable[[Store, int, BatchKey], IntArray]
"""Chooses the rows of a store for a batch of a given size."""


@dataclass
class BatchSpec:
    """The samples of a batch, and how each is cropped and augmented. All tensors are on the CPU."""

    sample: Tensor
    """Rows of the store: int64 (batch,)."""
    start: Tensor
    """First voxel of each crop, (z, y, x): int64 (batch, 3)."""
    is_flipped: Tensor
    """Whether each crop is flipped along z, y and x: bool (batch, 3)."""
    hidden: Tensor
    """Slices to hide at the lower and the upper end of the coverage: int64 (batch, 2)."""
    reader: Tensor
    """The reader, from 0, for the target `random_reader`: int64 (batch,)."""
    scale: Tensor
    """Relative change of contrast: float32 (batch, channel), or (batch, 1) for all channels."""
    shift_hu: Tensor
    """Shift of the intensities [the samples' unit, such as HU], in the same form."""
    noise_std: float | tuple[float, ...] = 0.0
    """Standard deviation of the added noise [the samples' unit], or that of each channel."""
    noise_seed: int = 0
    displacement: Tensor = field(default_factory=lambda: torch.empty(0))
    """The argument of `augmentation.deform` [voxels]; empty for no deformation."""
    affine: Tensor = field(default_factory=lambda: torch.empty(0))
    """Rotation and scaling, the argument of `affine_sources`; empty for neither."""
    image_changes: list[tuple[int, ImageChange]] = field(default_factory=list)
    """Blur and the like, in the order in which they apply, each with its row in the batch."""
    transforms_seed: int | None = None
    """The seed of `settings.transforms`; None to apply none."""

    @property
    def is_warped(self) -> bool:
        """Whether the crops' voxels lie between those of the samples."""
        return bool(self.affine.numel() or self.displacement.numel())


def fixed_spec(
    sample: ArrayLike | Tensor, start: ArrayLike | Tensor, is_flipped: Tensor | None = None
) -> BatchSpec:
    """Return a batch spec without randomness or augmentation.

    Args:
        sample: Rows of the store: (batch,).
        start: First voxel (z, y, x) of each crop: (batch, 3).
        is_flipped: Whether to flip each crop along z, y and x: bool (batch, 3); by default, not.
    """
    rows = torch.as_tensor(sample, dtype=torch.int64)
    size = len(rows)
    if is_flipped is None:
        is_flipped = torch.zeros((size, 3), dtype=torch.bool)
    return BatchSpec(
        sample=rows,
        start=torch.as_tensor(start, dtype=torch.int64).reshape(size, 3),
        is_flipped=is_flipped,
        hidden=torch.zeros((size, 2), dtype=torch.int64),
        reader=torch.zeros_like(rows),
        scale=torch.zeros(size, 1),
        shift_hu=torch.zeros(size, 1),
    )


def clip_starts(starts: ArrayLike, size_vox: ArrayLike, crop_vox: ArrayLike) -> IntArray:
    """Return the first voxels (..., 3) of crops, moved so that the crops stay in their samples.

    Along an axis on which a sample is smaller than the crop, it is in the crop's middle. The start
    is then negative.
    """
    spare = np.asarray(size_vox, np.int64) - np.asarray(crop_vox, np.int64)
    return np.where(spare < 0, spare // 2, np.clip(starts, 0, spare))


def sample_by_epoch(store: Store, batch_size: int, key: BatchKey) -> IntArray:
    """Return a batch's rows (batch,); each epoch visits every sample once, in a new order."""
    # Each sample's number in the endless sequence of all epochs. A batch may span two or more.
    visits = key.global_number * batch_size + np.arange(batch_size)
    epochs, offsets = np.divmod(visits, len(store))
    rows = np.empty(batch_size, np.int64)
    for epoch in np.unique(epochs).tolist():
        order = _epoch_order(key.seed, epoch, len(store))
        rows[epochs == epoch] = order[offsets[epochs == epoch]]
    return rows


def random_spec(
    store: Store,
    rows: IntArray,
    settings: TrainingConfig,
    key: BatchKey,
    spacing_mm: Spacing = (1.0, 1.0, 1.0),
) -> BatchSpec:
    """Return random crops and augmentations for the rows (batch,) of a store.

    `spacing_mm` is the size of its voxels along z, y and x; only their ratios matter.
    """
    size = len(rows)
    rng = key.rng(Stream.CROPS)
    start = _random_starts(store, rows, settings, rng) + random_translations(settings, size, key)

    may_flip = np.array([axis in settings.flip_axes for axis in AXES])
    is_flipped = (rng.random((size, 3)) < 0.5) & may_flip
    hidden = rng.integers(0, settings.max_hidden_end_slices + 1, (size, 2))

    num_readers = store.columns["num_readers"].numpy()[rows]
    reader_bits = store.columns["reader_bits"].numpy()[rows]
    # For the target `random_reader`: one of the readers who labelled each sample.
    nth = (rng.random(size) * num_readers).astype(np.int64)
    choices = [reader_indices(bits) or [0] for bits in reader_bits]
    reader = np.array([readers[n] for readers, n in zip(choices, nth, strict=True)])

    intensity = settings.intensity
    scale = _random_amounts(intensity.max_scale, size, rng)
    shift_hu = _random_amounts(intensity.max_shift, size, rng)

    grid = BatchGrid(size, settings.train_crop_vox, spacing_mm)
    affine, image_changes = sample_transforms(settings.random_transforms(), grid, key.rng)
    return BatchSpec(
        sample=torch.from_numpy(rows),
        start=torch.from_numpy(start),
        is_flipped=torch.from_numpy(is_flipped),
        hidden=torch.from_numpy(hidden),
        reader=torch.from_numpy(reader),
        scale=scale,
        shift_hu=shift_hu,
        noise_std=intensity.noise_std,
        noise_seed=key.torch_seed(Stream.NOISE),
        displacement=sample_displacement(settings.elastic, grid, key.rng(Stream.ELASTIC)),
        affine=affine,
        image_changes=image_changes,
        transforms_seed=key.torch_seed(Stream.USER_TRANSFORMS) if settings.transforms else None,
    )


def random_translations(settings: TrainingConfig, batch_size: int, key: BatchKey) -> IntArray:
    """Return the shifts (batch, 3) [voxels] of `max_translation`, which may leave the sample."""
    max_vox = (settings.max_translation * np.array(settings.train_crop_vox)).astype(np.int64)
    return key.rng(Stream.TRANSLATION).integers(-max_vox, max_vox + 1, (batch_size, 3))


def _random_amounts(
    limit: float | tuple[float, ...], batch_size: int, rng: np.random.Generator
) -> Tensor:
    """Return uniform numbers within a limit, or within each channel's: float32 (batch, limit)."""
    limits = np.array(limit, np.float32, ndmin=1)
    uniform = rng.uniform(-1, 1, (batch_size, len(limits))).astype(np.float32)
    return torch.from_numpy(uniform * limits)


def _random_starts(
    store: Store, rows: IntArray, settings: TrainingConfig, rng: np.random.Generator
) -> IntArray:
    """Return each crop's first voxel (batch, 3): the central crop's, shifted at random."""
    crop_vox = np.array(settings.train_crop_vox)
    max_shift = np.array(settings.max_shift_vox)
    # The voxels along each axis that a crop leaves over.
    spare = np.array(store.shape_vox) - crop_vox
    sampled_shift = rng.integers(-max_shift, max_shift + 1, (len(rows), 3))

    # Crops of a sample that is smaller than the others move less, to stay in it.
    sizes_vox = store.columns["size_vox"].numpy()[rows]
    share_of_spare = (sizes_vox - crop_vox).clip(min=0) / np.maximum(spare, 1)
    shift = np.rint(sampled_shift * share_of_spare).astype(int)
    return clip_starts((sizes_vox - crop_vox) // 2 + shift, sizes_vox, crop_vox)


# Cached, or each step would take time in proportion to all samples.
@functools.lru_cache(maxsize=2)
def _epoch_order(seed: int, epoch: int, num_samples: int) -> IntArray:
    return np.random.default_rng([seed, epoch, int(Stream.ORDER)]).permutation(num_samples)
