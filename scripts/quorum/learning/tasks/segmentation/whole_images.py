"""Segmentation of whole images, as in all data sets except LIDC-IDRI's nodules.

An image can have several structures. Each has its own output and threshold.
"""

import functools
import math
from collections.abc import Sequence

import numpy as np
import torch
from torch import Tensor

from quorum.config.training import TrainingConfig
from quorum.core.arrays import Array, FloatArray, IntArray
from quorum.core.logs import progress
from quorum.data.samples.grid import LOCATIONS_PER_STRUCTURE
from quorum.data.samples.shards import SampleSet
from quorum.images.lesions import split_components
from quorum.learning.planning.fingerprint import spread_out
from quorum.learning.tasks.segmentation.softmax import softmax_probabilities
from quorum.learning.training.batches import BatchSpec, clip_starts, fixed_spec
from quorum.learning.training.crops import crop_batch, read_crops
from quorum.learning.training.precision import Predict
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import LabelCrops, Store
from quorum.metrics.overlap import dice_of_counts

LESION_CENTERS = "lesion_centers"
"""The column of `lesion_centers`. It is computed before a training, so that any shards will do."""

# Of more lesions in one sample, crops are only centred on this many, of all sizes.
_MAX_LESIONS = 256
# ASSUME: one crop in three, and at least one per batch, is near the foreground (as in nnU-Net).
_CROPS_PER_FOREGROUND_CROP = 3
# ASSUME: the more structures share these, the more of the others join them, up to half (choice).
_MAX_FURTHER_SHARE = 0.5
# ASSUME: near means at most a quarter of the crop away (choice).
_NEAR_DIVISOR = 4
# ASSUME: this many crops on each structure are enough to validate with (choice).
_VALIDATION_CROPS_PER_STRUCTURE = 2
# ASSUME: a batch to predict has so many values in a layer, which has at least 32 channels (choice:
# 8 crops of 32 x 64 x 64 voxels, 16 slices of 256 x 256 pixels, or one crop of 128^3).
_BATCH_VALUES = 1 << 25
_MIN_CHANNELS = 32


def oversample_foreground(
    spec: BatchSpec, store: Store, crop_vox: Sequence[int], generator: np.random.Generator
) -> None:
    """Move some of a batch's crops near a structure, in place. The others stay random.

    A structure that few samples have is chosen more often in those that have it.
    """
    locations = store.columns["places"].numpy()[..., :3]
    rarities = _rarities(store.columns["places"])
    if rarities is None:
        return

    num_moved = math.ceil(len(spec.sample) / _CROPS_PER_FOREGROUND_CROP)
    further_share = _MAX_FURTHER_SHARE * (1 - 1 / rarities.shape[1])
    num_moved += generator.binomial(len(spec.sample) - num_moved, further_share)
    for row, index in enumerate(spec.sample[:num_moved].tolist()):
        if not rarities[index].any():
            continue
        structure = generator.multinomial(1, rarities[index] / rarities[index].sum()).argmax()
        voxels = locations[index].reshape(-1, LOCATIONS_PER_STRUCTURE, 3)[structure]
        _move_near(voxels, spec, row, store, crop_vox, generator)


def oversample_independently(
    spec: BatchSpec, store: Store, crop_vox: Sequence[int], generator: np.random.Generator
) -> None:
    """Move each crop near a structure by chance, whatever the other samples are, in place.

    Differential privacy needs this: adding a patient to a batch must change no other's crop.
    """
    for row, index in enumerate(spec.sample.tolist()):
        voxels = foreground_voxels(store, index)
        if generator.random() < 1 / _CROPS_PER_FOREGROUND_CROP and len(voxels):
            _move_near(voxels, spec, row, store, crop_vox, generator)


def oversample_lesions(
    spec: BatchSpec, store: Store, settings: TrainingConfig, generator: np.random.Generator
) -> None:
    """Move some of a batch's crops near a lesion, and as many to where another case has one.

    The first `lesion_crop_share` show one of their sample's lesions, if it has any. The last are
    hard negatives: the anatomy in which lesions occur, which random crops of a large scan seldom
    show. This changes the spec in place, and needs the store's column `LESION_CENTERS`.
    """
    crop_vox = settings.train_crop_vox
    centers = store.columns[LESION_CENTERS].numpy()
    sizes_vox = store.columns["size_vox"].numpy()
    batch_size = len(spec.sample)
    num_moved = int(settings.lesion_crop_share * batch_size + generator.random())

    def move(row: int, source: int) -> None:
        """Move a crop to the same relative position as one of a sample's lesions."""
        lesions = centers[source][centers[source, :, 0] >= 0]
        if len(lesions):
            scale = sizes_vox[int(spec.sample[row])] / sizes_vox[source]
            _move_near(lesions * scale, spec, row, store, crop_vox, generator)

    for row in range(num_moved):
        move(batch_size - 1 - row, source=int(generator.integers(len(store))))
        move(row, source=int(spec.sample[row]))


def lesion_centers(samples: SampleSet) -> IntArray:
    """Return the centre (z, y, x) of each lesion that any reader marked: (sample, lesion, 3).

    Rows of -1 pad it. A speck counts too, since it may be what resampling has left of a lesion.
    """
    numbers = [samples.structures.index(name) for name in samples.legend.lesions]
    has_lesions = samples.columns["structure_vox"][:, numbers].any(axis=1)
    by_sample = {}
    for index in np.flatnonzero(has_lesions).tolist():
        masks = samples.label_map(index)
        lesions = [lesion for k in numbers for lesion in split_components(masks.mask(k))]
        by_sample[index] = [lesion.center_vox for lesion in spread_out(lesions, _MAX_LESIONS)]
    centers = np.full((len(samples), max(map(len, by_sample.values()), default=1), 3), -1, np.int32)
    for index, of_sample in by_sample.items():
        centers[index, : len(of_sample)] = np.rint(of_sample)
    return centers


def foreground_voxels(store: Store, index: int) -> IntArray:
    """Return a few voxels (z, y, x) inside a sample's masks, which the shards list: (n, 3)."""
    # Each is stored as a box of one voxel; rows of nan pad the column.
    locations = store.columns["places"][index, :, :3].numpy()
    voxels: IntArray = locations[np.isfinite(locations[:, 0])].astype(int)
    return voxels


def validation_starts(store: Store, index: int, crop_vox: Sequence[int]) -> IntArray:
    """Return the first voxels (n, 3) of a sample's validation crops.

    One crop is at the image's centre. Others are added until they show every structure of the
    sample, at several of its voxels.
    """
    crop = np.array(crop_vox)
    size = store.columns["size_vox"][index].numpy()
    by_structure = foreground_voxels(store, index).reshape(-1, LOCATIONS_PER_STRUCTURE, 3)
    # The middles of equal parts, since the listed voxels run from a structure's first to its last.
    step = LOCATIONS_PER_STRUCTURE // _VALIDATION_CROPS_PER_STRUCTURE
    starts = clip_starts((size - crop) // 2, size, crop)[None]
    for voxel in by_structure[:, step // 2 :: step].reshape(-1, 3):
        is_shown = ((starts <= voxel) & (voxel < starts + crop)).all(axis=1).any()
        if not is_shown:
            starts = np.vstack([starts, clip_starts(voxel - crop // 2, size, crop)])
    return starts


def validation_dice(
    predict: Predict, store: Store, run: RunSpec, thresholds: Sequence[float]
) -> Tensor:
    """Return the Dice in the validation crops: (sample, structure, threshold).

    It is nan where both the prediction and the consensus are empty, or there is no label.
    """
    dice = [
        _sample_dice(predict, store.part(index, index + 1), run, thresholds)
        for index in progress(range(len(store)), "validation")
    ]
    return torch.stack(dice)


def mean_dice(dice: Tensor) -> float:
    """Return the mean of `dice` (sample, structure) over samples, and then over structures."""
    # Contiguous, so that the last digit doesn't depend on which other thresholds were tried.
    return float(dice.contiguous().nanmean(0).nanmean().nan_to_num())


def crops_per_batch(
    crop_vox: Sequence[int], num_structures: int, max_values: int = _BATCH_VALUES
) -> int:
    """Return how many crops to predict at once, so that memory doesn't depend on their size."""
    return max(max_values // (math.prod(crop_vox) * max(num_structures, _MIN_CHANNELS)), 1)


def structure_probabilities(logits: Tensor, run: RunSpec) -> Tensor:
    """Return each structure's probability, the mean of its heads: (batch, structure, z, y, x).

    The logits are (batch, structure * head, z, y, x). A softmax overwrites them. A class of objects
    has two probabilities; see `quorum.images.cores`.
    """
    if run.settings.activation == "softmax":
        return softmax_probabilities(logits.float(), run.num_labels)
    probabilities = torch.sigmoid(logits.float())
    if probabilities.shape[1] == run.num_labels:
        return probabilities
    by_head: Tensor = probabilities.unflatten(1, (run.num_labels, -1))
    return by_head.mean(2)


def _move_near(
    voxels: Array,
    spec: BatchSpec,
    row: int,
    store: Store,
    crop_vox: Sequence[int],
    generator: np.random.Generator,
) -> None:
    """Move one crop of a batch near any of some voxels (n, 3) of its sample."""
    crop = np.array(crop_vox)
    max_offset = crop // _NEAR_DIVISOR
    offset = generator.integers(-max_offset, max_offset + 1)
    center = voxels[generator.integers(len(voxels))].astype(int) + offset
    size = store.columns["size_vox"][spec.sample[row]].numpy()
    spec.start[row] = torch.from_numpy(clip_starts(center - crop // 2, size, crop))


# Cached, or each step would take time in proportion to all samples.
@functools.lru_cache(maxsize=1)
def _rarities(locations: Tensor) -> FloatArray | None:
    """Return inverse frequencies (sample, structure), 0 where absent; None if all are absent."""
    has_structure = np.isfinite(locations.numpy()[:, ::LOCATIONS_PER_STRUCTURE, 0])
    return has_structure / has_structure.sum(0).clip(min=1) if has_structure.any() else None


def _sample_dice(
    predict: Predict, sample: Store, run: RunSpec, thresholds: Sequence[float]
) -> Tensor:
    """Return the Dice over all validation crops of one sample: (structure, threshold)."""
    crop_vox = run.settings.crop_vox
    if crop_vox[0] > 1:
        # A volume's window may hold all of it, which would cost as much as many steps.
        crop_vox = run.settings.train_crop_vox
    starts = validation_starts(sample, 0, crop_vox)
    consensus = sample.consensus_tables(run.consensus)[0]
    num_structures = consensus.shape[1]
    drawn_by = sample.drawn_by[0].expand(num_structures)
    if run.legend.object_kind:
        # Borders and cores are compared separately, so that merging two objects lowers the score.
        consensus = torch.eye(len(consensus), run.num_labels + 1, dtype=torch.bool)[:, 1:]

    by_batch = []
    batch_size = crops_per_batch(crop_vox, run.num_labels)
    for first in range(0, len(starts), batch_size):
        batch_starts = starts[first : first + batch_size]
        spec = fixed_spec([0] * len(batch_starts), batch_starts)
        crops = crop_batch(*read_crops(sample, spec, crop_vox), crop_vox, run.settings)
        is_valid = crops.is_valid[:, None]
        tables = consensus.expand(len(batch_starts), -1, -1)
        reference = LabelCrops.of_consensus(crops.masks, tables).readers & is_valid
        num_reference = _count_by_structure(reference)
        with torch.inference_mode():
            probability = structure_probabilities(predict(crops.inputs), run)
        by_threshold = []
        for threshold in thresholds:
            predicted = _predicted_masks(probability, threshold, run) & is_valid
            num_shared = _count_by_structure(predicted & reference)
            num_total = _count_by_structure(predicted) + num_reference
            by_threshold.append(torch.stack([num_shared, num_total]))
        by_batch.append(torch.stack(by_threshold, -1))
    # Only this copy waits for a GPU.
    counts = torch.stack(by_batch).cpu().sum(0).unflatten(1, (num_structures, -1)).sum(2)
    dice = dice_of_counts(*counts.numpy(), if_empty=torch.nan)
    return torch.where(drawn_by[:, None] != 0, torch.from_numpy(dice).float(), torch.nan)


def _predicted_masks(probability: Tensor, threshold: float, run: RunSpec) -> Tensor:
    """Return masks (batch, structure, z, y, x); after a softmax, the most probable structure's."""
    if run.settings.activation != "softmax":
        return probability >= threshold
    background = 1 - probability.sum(1, keepdim=True)
    return probability >= torch.maximum(probability.amax(1, keepdim=True), background)


def _count_by_structure(masks: Tensor) -> Tensor:
    """Return the voxels (structure,) in all of the masks (batch, structure, z, y, x)."""
    # Adding up Booleans as int64, torch's default, takes ten times as long.
    return masks.sum((0, 2, 3, 4), dtype=torch.int32)
