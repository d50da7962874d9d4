"""Segmentation of whole images, for all data sets except LIDC-IDRI's nodules.

Readers can outline several structures; each has its own output and threshold.
"""

import numpy as np
import torch

from quorum.samples.consensus import consensus_mask
from quorum.training.batches import plain_draw
from quorum.training.crops import BATCH, cut_batch, read_crops

# ASSUME: crops overlap by half and are weighted less towards their edges (as in nnU-Net,
# doi 10.1038/s41592-020-01008-z).
OVERLAP = 0.5
# ASSUME: in images larger than 20 crops, by a quarter (as in MONAI): a third of the time in 3D.
LARGE_OVERLAP, LARGE_CROPS = 0.25, 20
# ASSUME: a third of the crops, at least one per batch, is centred near an outlined voxel (as in
# nnU-Net), at most a quarter of the crop away (choice).
MARKED_SHARE, BESIDE = 3, 4
# ASSUME: during training, this many crops per image are enough for validation (choice).
NUM_LOOKS = 4


def marked_places(store, index: int) -> np.ndarray:
    """Return the stored outlined voxels of a sample: int (n, 3)."""
    places = store.columns["places"][index, :, :3].numpy()
    return places[np.isfinite(places[:, 0])].astype(int)


def move_to_marks(draw, store, crop_vox, seeds: list):
    """Move some of a draw's crops onto outlined voxels, in place; the others stay random."""
    generator, crop = np.random.default_rng(seeds), np.array(crop_vox)
    for row in range(-(-len(draw.sample) // MARKED_SHARE)):
        places = marked_places(store, int(draw.sample[row]))
        if len(places):
            beside = generator.integers(-(crop // BESIDE), crop // BESIDE + 1)
            start = places[generator.integers(len(places))] + beside - crop // 2
            draw.start[row] = torch.from_numpy(np.clip(start, 0, store.shape_vox - crop))


def looks(store, index: int, crop_vox) -> np.ndarray:
    """Return where a sample's validation crops begin: on outlines of each structure and central."""
    crop, shape = np.array(crop_vox), np.array(store.shape_vox)
    places = marked_places(store, index)
    places = places[np.linspace(0, len(places) - 1, NUM_LOOKS).astype(int)] if len(places) else []
    starts = np.array([(shape - crop) // 2, *(place - crop // 2 for place in places)])
    starts = np.clip(starts, 0, shape - crop)
    # Nearly identical crops add no information.
    _, first = np.unique(starts // np.maximum(crop // BESIDE, 1), axis=0, return_index=True)
    return starts[np.sort(first)]


def shares(logits, num_structures: int):
    """Return each structure's probability, averaged over readers' outputs: (batch, s, z, y, x)."""
    return torch.sigmoid(logits.float()).unflatten(1, (num_structures, -1)).mean(2)


def crops_dice(predict, store, plan: dict, thresholds) -> torch.Tensor:
    """Return the Dice in the validation crops: (sample, structure, threshold); nan if empty."""
    crop_vox, rows = tuple(plan["settings"]["crop_vox"]), []
    for index in range(len(store)):
        starts, one = looks(store, index, crop_vox), store.part(index, index + 1)
        looked_at = read_crops(one, plain_draw(np.zeros(len(starts), int), starts), crop_vox)
        inputs, masks, covered = cut_batch(*looked_at, crop_vox, plan["settings"])
        readers, count = masks["readers"].cpu().numpy(), int(one.columns["num_readers"][0])
        inside = torch.from_numpy(consensus_mask(readers, count, None, plan["consensus"]))
        inside = inside.to(covered.device) & covered[:, None]
        with torch.inference_mode():
            share = shares(predict(inputs), inside.shape[1]) * covered[:, None]
        axes, found = (0, 2, 3, 4), []
        counted = {"dtype": torch.int32}  # the default, int64, takes ten times as long
        for threshold in thresholds:
            answer = share >= threshold
            size = answer.sum(axes, **counted) + inside.sum(axes, **counted)
            found.append(2 * (answer & inside).sum(axes, **counted) / size)
        rows.append(torch.stack(found, 1).cpu())
    return torch.stack(rows)


def mean_dice(predict, store, plan: dict, threshold: float) -> float:
    """Return the Dice averaged over samples, then over structures."""
    dice = crops_dice(predict, store, plan, [threshold])
    return float(dice.nanmean(0).nanmean().nan_to_num())


def choose_thresholds(predict, store, plan: dict, thresholds) -> dict:
    """Return each structure's threshold with the best mean Dice on a validation fold."""
    best = crops_dice(predict, store, plan, thresholds).nanmean(0).nan_to_num().max(1)
    chosen = [float(thresholds[k]) for k in best.indices.tolist()]
    return {"thresholds": chosen, "validation_dice": float(best.values.mean())}


def whole_shares(predict, one, settings: dict) -> np.ndarray:
    """Return the probabilities in the whole image of a store's one sample: (structure, z, y, x)."""
    from monai.inferers import sliding_window_inference

    inputs, _, _ = cut_batch(one, plain_draw([0], [[0, 0, 0]]), one.shape_vox, settings)
    crop_vox = settings["crop_vox"]
    overlap = LARGE_OVERLAP if np.prod(one.shape_vox) > LARGE_CROPS * np.prod(crop_vox) else OVERLAP
    with torch.inference_mode():
        logits = sliding_window_inference(inputs, crop_vox, BATCH, predict, overlap, "gaussian")
    return shares(logits, one.arrays["readers"].shape[1])[0].cpu().numpy()
