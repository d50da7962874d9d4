"""Maps of nodule centres, as the network learns them or by a blob detector, and their marks."""

from itertools import combinations

import numpy as np
import torch
from scipy import ndimage
from scipy.special import expit, logit

from quorum.networks.blocks.convolution import highest_near
from quorum.tasks.detection.froc import MAX_MARKS

# ASSUME: heat falls off as a Gaussian with a sigma of half the nodule's radius, between 1 and 5
# voxels (as in Zhou 2019, wider for larger objects).
SIGMA_SHARE, SIGMAS_VOX = 0.5, (1.0, 5.0)
# ASSUME: of two peaks less than 5 voxels (1 cm) apart, the higher one counts.
PEAK_VOX = 5
NO_PEAK = -5.0  # ASSUME: the logit of a place that a later stage hasn't looked at (choice)
MAX_LOGIT = 10  # so that one stage that is certain can't outweigh all others
NUM_CLUTTER, USUAL_CLUTTER = 40, -3.5  # ASSUME: marks, and their mean logit in six real lungs
MOST_CLUTTER = -2.0  # ASSUME: none of these had more; beyond it, the spots may all be nodules
# ASSUME: nodules at the wall can be centred up to 2 voxels (4 mm) outside the lungs' mask.
OUTSIDE_VOX = 2
# ASSUME: radii from 2 to 12 mm; the second Gaussian is 1.6 times as wide (Marr and Hildreth 1980,
# doi 10.1098/rspb.1980.0020), and a ball responds most at a sigma of radius / sqrt(3).
RADII_MM, RATIO = (2.0, 3.0, 4.5, 7.0, 12.0), 1.6
WINDOW_HU = (-1000, 0)


def boxes_in(boxes, starts, is_flipped, crop_vox) -> torch.Tensor:
    """Return boxes (batch, most, 6), z0 y0 x0 z1 y1 x1 or nan, in voxels of their crops."""
    low, high = boxes[..., :3] - starts[:, None], boxes[..., 3:] - starts[:, None]
    sides, flips = torch.tensor(crop_vox), is_flipped[:, None]
    ends = torch.where(flips, sides - high, low), torch.where(flips, sides - low, high)
    return torch.cat(ends, -1)


def heat_of(boxes, crop_vox) -> torch.Tensor:
    """Return each crop's heat map, 1 at the centres of `boxes_in`: float32 (batch, 2, z, y, x).

    In the second channel, each nodule's heat adds up to 1 instead.
    """
    low, high = boxes[..., :3].float(), boxes[..., 3:].float()
    centers = (low + high - 1) / 2
    sigmas = (SIGMA_SHARE / 2 * (high - low).mean(-1, keepdim=True)).clamp(*SIGMAS_VOX)
    is_near = ((centers > -3 * sigmas) & (centers < torch.tensor(crop_vox) + 3 * sigmas)).all(-1)
    heat = torch.zeros(len(boxes), 2, *crop_vox)
    for row, number in is_near.nonzero().tolist():
        # A Gaussian is the product of one along each axis.
        width, axes = 2 * sigmas[row, number] ** 2, zip(crop_vox, centers[row, number], strict=True)
        z, y, x = ((-((torch.arange(n) - at) ** 2) / width).clamp(min=-20).exp() for n, at in axes)
        own = z[:, None, None] * (y[:, None] * x)
        heat[row, 0].clamp_(min=own)
        heat[row, 1] += own / (torch.pi * width) ** 1.5
    return heat


def stage_maps(predict, inputs, divisor: int, flip_axes=()) -> np.ndarray:
    """Return the network's probabilities in one scan: float32 (stages, z, y, x).

    They are the mean over mirror images along `flip_axes`, except for networks that only score
    single voxels: these can differ by a voxel.
    """
    sides, maps, count = inputs.shape[2:], 0, 0
    spare = [(-side) % divisor for side in sides]
    inputs = torch.nn.functional.pad(
        inputs, [0, spare[2], 0, spare[1], 0, spare[0]], mode="replicate"
    )
    flips = [axes for size in range(len(flip_axes) + 1) for axes in combinations(flip_axes, size)]
    with torch.inference_mode():
        for axes in flips:
            turned = ["zyx".index(axis) + 2 for axis in axes]
            heights = for_averaging(predict(inputs.flip(turned)).flip(turned))
            maps, count = maps + heights, count + 1
            if (heights[:, 0] == 0).float().mean() > 0.5:
                break
    maps = (maps / count)[0, :, : sides[0], : sides[1], : sides[2]]
    return torch.cat([maps[:1], maps[1:].sigmoid()]).cpu().numpy()


def for_averaging(logits):
    """Return the first stage's probabilities, and the others' logits at the nearest peak.

    A mass has its peak elsewhere in each mirror image. One that lacks it mustn't outvote the rest.
    """
    later = highest_near(logits[:, 1:], PEAK_VOX).clamp(min=NO_PEAK)
    return torch.cat([logits[:, :1].sigmoid(), later], 1)


def find_peaks(maps: np.ndarray, inside: np.ndarray) -> tuple:
    """Return the centres (n, 3) and heights (n, stages) of the first map's peaks, highest first."""
    heat, inside = maps[0], ndimage.binary_dilation(inside, iterations=OUTSIDE_VOX)
    is_peak = (heat == ndimage.maximum_filter(heat, PEAK_VOX)) & inside & (heat > 0)
    places = np.argwhere(is_peak)
    places = places[np.argsort(-heat[is_peak], kind="stable")[: 2 * MAX_MARKS]]
    # Neighbours can be equally high, above all in bf16: the first one counts.
    is_near = np.abs(places[:, None] - places).max(2) <= PEAK_VOX // 2
    places = places[~np.triu(is_near, 1).any(0)][:MAX_MARKS]
    steps = np.indices((3, 3, 3)).reshape(3, -1).T - 1
    around = np.pad(heat, 1)[tuple((places[:, None] + steps + 1).transpose(2, 0, 1))]
    shift = (around @ steps) / np.maximum(around.sum(1, keepdims=True), 1e-12)
    first, *later = maps[:, *places.T].astype(float)
    return places + shift, np.stack([first, *map(above_clutter, later)], 1)


def above_clutter(heights: np.ndarray) -> np.ndarray:
    """Return the probabilities of a scan's marks, relative to the highest of those below 0.5.

    A faint spot means more in a clear lung than among scars or noise, as in radar (Rohling 1983,
    doi 10.1109/TAES.1983.309350). Sure nodules aren't clutter, however many there are.
    """
    clutter = np.sort(stage_logits(heights[heights < 0.5]))[::-1]
    level = np.append(clutter, [USUAL_CLUTTER] * NUM_CLUTTER)[:NUM_CLUTTER].mean()
    return expit(logit(heights) + USUAL_CLUTTER - min(level, MOST_CLUTTER))


def join_stages(heights: np.ndarray, weights: list | None) -> np.ndarray:
    """Return the probability that a mark is a nodule: without weights, the last stage's."""
    if weights is None:
        return heights[:, -1]
    return expit(stage_logits(heights) @ weights[:-1] + weights[-1])


def weigh_stages(heights: np.ndarray, is_hit: np.ndarray, counts=None) -> list | None:
    """Return the weights for `join_stages`, or None if the marks can't tell.

    `counts` says how much each mark counts. A stage that would count against nodules gets none.
    """
    from sklearn.linear_model import LogisticRegression

    if is_hit.all() or not is_hit.any():
        return None
    logits = stage_logits(heights)
    while logits.any():
        fitted = LogisticRegression().fit(logits, is_hit, counts)
        if fitted.coef_.min() >= 0:
            return [*fitted.coef_[0].tolist(), float(fitted.intercept_[0])]
        logits[:, fitted.coef_.argmin()] = 0
    return None


def stage_logits(heights: np.ndarray) -> np.ndarray:
    """Return the logits of the stages' probabilities, at most MAX_LOGIT in size."""
    return np.clip(logit(heights), -MAX_LOGIT, MAX_LOGIT)


def blob_map(image_hu: np.ndarray, spacing_mm) -> np.ndarray:
    """Return the strongest difference of Gaussians over all sizes: float32 (z, y, x), 0 to 1."""
    share = (np.clip(image_hu, *WINDOW_HU) - WINDOW_HU[0]) / np.float32(WINDOW_HU[1] - WINDOW_HU[0])
    best = np.zeros(share.shape, np.float32)
    for radius_mm in RADII_MM:
        sigma = radius_mm / np.sqrt(3) / np.array(spacing_mm)
        near, far = (ndimage.gaussian_filter(share, sigma * k, truncate=3) for k in (1, RATIO))
        np.maximum(best, near - far, out=best)
    return best
