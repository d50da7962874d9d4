"""Segmentation of whole images, as in all data sets except LIDC-IDRI's nodules.

An image can have several structures. Each has its own output and threshold.
"""

import math
from collections.abc import Sequence

import numpy as np
import torch
from torch import Tensor

from quorum.agreement.consensus import consensus_table
from quorum.core.arrays import IntArray
from quorum.samples.grid import PLACES_PER_STRUCTURE
from quorum.training.batches import Draw, clip_starts, plain_draw
from quorum.training.crops import crop_batch, read_crops
from quorum.training.precision import Predict
from quorum.training.run_spec import RunSpec
from quorum.training.store import STAPLE_TABLE, Store

# ASSUME: one crop in three, and at least one per batch, is near the foreground (as in nnU-Net).
_CROPS_PER_FOREGROUND_CROP = 3
# ASSUME: near means at most a quarter of the crop away (choice).
_NEAR_DIVISOR = 4
# ASSUME: this many crops on each structure are enough to validate with (choice).
_VALIDATION_CROPS_PER_STRUCTURE = 2


def oversample_foreground(
    draw: Draw, store: Store, crop_vox: Sequence[int], generator: np.random.Generator
) -> None:
    """Move some of a draw's crops near the foreground, in place. The others stay random."""
    crop = np.array(crop_vox)
    max_offset = crop // _NEAR_DIVISOR
    num_moved = math.ceil(len(draw.sample) / _CROPS_PER_FOREGROUND_CROP)
    for row in range(num_moved):
        voxels = foreground_voxels(store, int(draw.sample[row]))
        if len(voxels):
            offset = generator.integers(-max_offset, max_offset + 1)
            center = voxels[generator.integers(len(voxels))] + offset
            size = store.columns["size_vox"][draw.sample[row]].numpy()
            draw.start[row] = torch.from_numpy(clip_starts(center - crop // 2, size, crop))


def foreground_voxels(store: Store, index: int) -> IntArray:
    """Return a few voxels (z, y, x) inside a sample's masks, which the shards list: (n, 3)."""
    # Each is stored as a box of one voxel; rows of nan pad the column.
    places = store.columns["places"][index, :, :3].numpy()
    voxels: IntArray = places[np.isfinite(places[:, 0])].astype(int)
    return voxels


def validation_starts(store: Store, index: int, crop_vox: Sequence[int]) -> IntArray:
    """Return the first voxels (n, 3) of a sample's validation crops.

    One crop is at the image's centre. Others are added until they show every structure of the
    sample, at several of its voxels.
    """
    crop = np.array(crop_vox)
    size = store.columns["size_vox"][index].numpy()
    by_structure = foreground_voxels(store, index).reshape(-1, PLACES_PER_STRUCTURE, 3)
    # The middles of equal parts, since the listed voxels run from a structure's first to its last.
    step = PLACES_PER_STRUCTURE // _VALIDATION_CROPS_PER_STRUCTURE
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

    It is nan where both the prediction and the consensus are empty, or nobody drew the structure.
    """
    dice = [
        _sample_dice(predict, store.part(index, index + 1), run, thresholds)
        for index in range(len(store))
    ]
    return torch.stack(dice)


def mean_dice(predict: Predict, store: Store, run: RunSpec) -> float:
    """Return the Dice in the validation crops, averaged over samples and then over structures."""
    dice = validation_dice(predict, store, run, thresholds=[0.5])
    return float(dice.nanmean(0).nanmean().nan_to_num())


def structure_probabilities(logits: Tensor, num_structures: int) -> Tensor:
    """Return each structure's probability, the mean of its heads: (batch, structure, z, y, x).

    The logits are (batch, structure * head, z, y, x).
    """
    probabilities = torch.sigmoid(logits.float())
    if probabilities.shape[1] == num_structures:
        return probabilities
    by_head: Tensor = probabilities.unflatten(1, (num_structures, -1))
    return by_head.mean(2)


def _sample_dice(
    predict: Predict, sample: Store, run: RunSpec, thresholds: Sequence[float]
) -> Tensor:
    """Return the Dice over all validation crops of one sample: (structure, threshold)."""
    crop_vox = run.settings.crop_vox
    starts = validation_starts(sample, 0, crop_vox)
    draw = plain_draw(np.zeros(len(starts), int), starts)
    crops = crop_batch(*read_crops(sample, draw, crop_vox), crop_vox, run.settings)
    table = sample.columns["label_table"][0].numpy()
    drawn_by = sample.drawn_by[0].expand(table.shape[1])
    is_drawn = (drawn_by != 0).to(crops.is_valid.device)
    is_valid = crops.is_valid[:, None] & is_drawn[:, None, None, None]

    staple = sample.columns[STAPLE_TABLE][0].numpy() if STAPLE_TABLE in sample.columns else None
    consensus = torch.from_numpy(consensus_table(table, drawn_by.numpy(), staple, run.consensus))
    reference = crops.labels.look_up(consensus.expand(len(starts), -1, -1)) & is_valid
    with torch.inference_mode():
        logits = predict(crops.inputs)
        probability = structure_probabilities(logits, reference.shape[1]) * is_valid

    dice = []
    for threshold in thresholds:
        predicted = probability >= threshold
        total = _count_by_structure(predicted) + _count_by_structure(reference)
        dice.append(2 * _count_by_structure(predicted & reference) / total)
    return torch.stack(dice, 1).cpu()


def _count_by_structure(masks: Tensor) -> Tensor:
    """Return the voxels (structure,) in all of the masks (batch, structure, z, y, x)."""
    # Adding up Booleans as int64, torch's default, takes ten times as long.
    return masks.sum((0, 2, 3, 4), dtype=torch.int32)
