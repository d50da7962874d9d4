"""Compute probabilities in crops, and choose threshold etc. on the validation fold."""

import itertools
from dataclasses import dataclass

import numpy as np
import torch

from quorum.samples.consensus import consensus_mask, leave_one_out_mask
from quorum.tasks.segmentation.crf import crf_probability
from quorum.tasks.segmentation.postprocessing import choices, finish_mask, reached
from quorum.training.batches import AXES, plain_draw
from quorum.training.crops import BATCH, cut_batch, middle_crops

# ASSUME: candidates for the temperature; 1 leaves the network's probability unchanged.
TEMPERATURES = (0.5, 0.63, 0.79, 1.0, 1.26, 1.58, 2.0, 2.51, 3.16, 3.98)
SMALLEST = 1e-6
# Candidates for the minimum probability of a voxel inside.
THRESHOLDS = [round(0.2 + 0.05 * k, 2) for k in range(13)]


def flip_sets(axes) -> torch.Tensor:
    """Return every combination of flips along the given axes: bool (2 ** axes, 3), none first."""
    choices = [(False, True) if axis in axes else (False,) for axis in AXES]
    return torch.tensor(list(itertools.product(*choices)))


def crop_probability(predict, store, *, starts, settings: dict, flips, temperature=1.0):
    """Return a nodule's probability, mean over `flips`, in crops at `starts`, and the images."""
    crop_vox = tuple(settings["crop_vox"])
    starts = torch.as_tensor(starts, dtype=torch.int64).reshape(-1, 3)
    all_starts, all_flips = starts.repeat_interleave(len(flips), 0), flips.repeat(len(starts), 1)
    parts, images = [], []
    with torch.inference_mode():
        for first in range(0, len(all_starts), BATCH):
            some = slice(first, first + BATCH)
            sample = torch.zeros(len(all_starts[some]), dtype=torch.int64)
            draw = plain_draw(sample, all_starts[some], all_flips[some])
            inputs = cut_batch(store, draw, crop_vox, settings)[0]
            images.append(inputs[:, 0])
            parts.append(probability(predict(inputs), temperature))
    turned = [
        part.flip([axis for axis in range(3) if flip[axis]])
        for part, flip in zip(torch.cat(parts), all_flips, strict=True)
    ]
    share = torch.stack(turned).reshape(len(starts), len(flips), *crop_vox).mean(1)
    return share, torch.cat(images)[:: len(flips)]


def probability(logits, temperature=1.0):
    """Return the probability of a batch, mean over the heads: (batch, z, y, x)."""
    return torch.sigmoid(logits.float() / temperature).mean(1)


@dataclass
class Crops:
    """A batch of nodules cropped at the cubes' centre, on the CPU."""

    logits: torch.Tensor  # float32 (batch, heads, z, y, x)
    image: torch.Tensor  # float32 (batch, z, y, x)
    covered: torch.Tensor  # bool (batch, z, y, x)
    inside: torch.Tensor  # bool (batch, z, y, x): the consensus
    references: torch.Tensor  # bool (batch, references, z, y, x), to compute the Dice with
    # float64 (batch, references): voxels in the whole cube, since parts outside the crop are missed
    sizes: torch.Tensor


def reference_masks(part, consensus, against: str):
    """Return the consensus of each nodule, followed by the majorities of the others if requested.

    Each reader is left out in turn; a single reader's others are the consensus. The masks are bool
    (batch, 1 + readers, z, y, x), on the CPU, within the covered region.
    """
    readers = part.arrays["readers"][:, 0].cpu().numpy()
    counts = part.columns["num_readers"].clamp(min=1).tolist()
    staple = part.arrays["staple"].cpu().numpy() if "staple" in part.arrays else [None] * len(part)
    rows = []
    for own, count, share in zip(readers, counts, staple, strict=True):
        rows.append([consensus_mask(own, count, share, consensus)])
        if against == "others":
            others = [leave_one_out_mask(own, count, k) for k in range(count)] if count > 1 else rows[-1]
            rows[-1] = rows[-1] + others
    most, empty = max(map(len, rows)), np.zeros(readers.shape[1:], bool)
    masks = np.stack([row + [empty] * (most - len(row)) for row in rows])
    return torch.from_numpy(masks) & (part.arrays["coverage"].cpu() > 0)[:, None]


def answered_crops(predict, store, plan: dict, *, against="consensus", flip=(False,) * 3):
    """Yield the nodules of a store in batches, as Crops; flipped logits are flipped back."""
    sides = zip(store.shape_vox, plan["settings"]["crop_vox"], strict=True)
    window = tuple(slice((a - b) // 2, (a - b) // 2 + b) for a, b in sides)
    axes = [axis + 1 for axis in range(3) if flip[axis]]
    for part, inputs, _, covered in middle_crops(store, plan["settings"], flip=flip):
        with torch.inference_mode():
            logits = predict(inputs).float().flip([axis + 1 for axis in axes]).cpu()
        masks = reference_masks(part, plan["consensus"], against)
        references = masks[:, min(1, masks.shape[1] - 1) :]
        yield Crops(
            logits=logits,
            image=inputs[:, 0].flip(axes).cpu(),
            covered=covered.flip(axes).cpu(),
            inside=masks[:, 0][..., *window],
            references=references[..., *window],
            sizes=num_voxels(references),
        )


def mean_dice(predict, store, plan: dict, threshold: float) -> float:
    """Return the mean Dice over nodules that have a covered reference."""
    values = [
        masks_dice((probability(crops.logits) >= threshold) & crops.covered, crops)
        for crops in answered_crops(predict, store, plan)
    ]
    return float(torch.cat(values).nanmean())


def num_voxels(masks):
    """Return the number of voxels in each mask: float64, without the last three axes."""
    # Adding up Booleans as int64, torch's default, takes ten times as long.
    return masks.flatten(-3).sum(-1, dtype=torch.int32).double()


def masks_dice(masks, crops: Crops):
    """Return each nodule's Dice, mean over its references: float64 (batch,); nan if undefined."""
    both = num_voxels(masks[:, None] & crops.references)
    dice = 2 * both / (num_voxels(masks)[:, None] + crops.sizes)
    return torch.where(crops.sizes > 0, dice, torch.nan).nanmean(1)


def choose_answer(predict, store, plan: dict, thresholds=THRESHOLDS, *, flips) -> dict:
    """Return temperature, flips, post-processing and threshold, chosen on the validation fold.

    The temperature minimises the cross-entropy with the consensus. The others maximise the mean
    Dice with the reference in `chosen_against`. Post-processing that is worse by at most twice the
    standard error of the difference over nodules counts as equal; then, the component at the centre
    is preferred, because the mask should contain a single nodule, and the fewest steps.
    """
    settings, against = plan["settings"], plan["settings"]["chosen_against"]
    batches = list(answered_crops(predict, store, plan, against=against))
    entropy = {t: cross_entropy(batches, t) for t in TEMPERATURES}
    temperature = min(entropy, key=entropy.get)
    shares = [probability(crops.logits, temperature) for crops in batches]
    names = choices(settings["postprocess"])
    answers = {"plain": best_answer(shares, batches, names, thresholds)}
    if len(flips) > 1:
        shares = flipped_shares(shares, predict, store, plan, flips=flips, temperature=temperature)
        answers["flips"] = best_answer(shares, batches, names, thresholds)
    return {
        "temperature": temperature,
        "cross_entropy_by_temperature": {str(t): value for t, value in entropy.items()},
        "answers": answers,
    }


def flipped_shares(plain: list, predict, store, plan: dict, *, flips, temperature) -> list:
    """Return the probability of each batch of crops, averaged over flips; `plain` has no flip."""
    total = [share.clone() for share in plain]
    for flip in flips[1:].tolist():
        turned = answered_crops(predict, store, plan, flip=flip)
        for share, crops in zip(total, turned, strict=True):
            share += probability(crops.logits, temperature)
    return [share / len(flips) for share in total]


def pick_answer(found: dict, has_flips: bool) -> dict:
    """Return the choice to use: the one with flips, if they are allowed and better."""
    plain, flipped = (found["answers"].get(name) for name in ("plain", "flips"))
    if has_flips and flipped and flipped["validation_dice"] > plain["validation_dice"]:
        return {**flipped, "is_flipped": True}
    return {**plain, "is_flipped": False}


def cross_entropy(batches: list, temperature: float) -> float:
    """Return the mean binary cross-entropy over the covered voxels of all crops."""
    total, count = 0.0, 0
    for crops in batches:
        share = probability(crops.logits, temperature).clamp(SMALLEST, 1 - SMALLEST)
        total -= float((share.where(crops.inside, 1 - share).log() * crops.covered).sum())
        count += int(crops.covered.count_nonzero())
    return total / count


def best_answer(shares: list, batches: list, names: list, thresholds) -> dict:
    """Return the best post-processing and its threshold, and the Dice of each choice."""
    dice = {(name, threshold): [] for name in names for threshold in thresholds}
    for share, crops in zip(shares, batches, strict=True):
        agreed = crf_shares(share, crops) if any("crf" in name for name in names) else None
        for (name, threshold), values in dice.items():
            values.append(finished_dice(agreed if "crf" in name else share, crops, threshold, name))
    dice = {key: torch.cat(values) for key, values in dice.items()}
    means = {key: float(values.nanmean()) for key, values in dice.items()}
    best = {name: max(((name, t) for t in thresholds), key=means.get) for name in names}
    highest = dice[max(best.values(), key=means.get)]
    equal = [name for name in names if is_as_good(dice[best[name]], highest)]
    name, threshold = best[min(equal, key=lambda name: "component" not in name.split("+"))]
    return {
        "threshold": threshold,
        "postprocess": name,
        "validation_dice": means[name, threshold],
        "dice_by_postprocess": {name: means[best[name]] for name in names},
    }


def crf_shares(share, crops: Crops):
    """Return a batch's probability after the conditional random field: (batch, z, y, x)."""
    pairs = zip(share.numpy(), crops.image.numpy(), strict=True)
    return torch.from_numpy(np.stack([crf_probability(*pair) for pair in pairs]))


def finished_dice(shares, crops: Crops, threshold: float, choice: str):
    """Return the same as `masks_dice` after post-processing, for a click at the crops' centre."""
    point = (np.array(shares.shape[1:]) - 1) / 2
    pairs = zip(shares.numpy(), crops.covered.numpy(), strict=True)
    masks = [finish_mask(reached(share, threshold) & seen, choice, point) for share, seen in pairs]
    return masks_dice(torch.from_numpy(np.stack(masks)), crops)


def is_as_good(dice, highest) -> bool:
    """Return whether Dice is lower by at most twice the standard error of the mean difference."""
    less = (highest - dice)[~torch.isnan(highest - dice)]
    if not len(less):
        return True  # if no nodule has a Dice, nothing is worse
    error = less.std(correction=0) / len(less) ** 0.5
    return bool(less.mean() <= 2 * error)
