"""Try a user's transforms on some crops. Prediction applies none, so they may only augment."""

import itertools
from collections.abc import Sequence

import numpy as np
import torch
from torch import Tensor
from torch.nn import functional

from quorum.config.augmentation import UserTransform
from quorum.config.training import TrainingConfig
from quorum.core.errors import InputError, errors_of
from quorum.core.yaml_files import yaml_line
from quorum.data.samples.grid import foreground_locations
from quorum.data.samples.shards import SampleSet
from quorum.learning.planning.fingerprint import spread_out
from quorum.learning.training.augmentation import normalize
from quorum.learning.training.batches import clip_starts
from quorum.learning.training.user_transforms import apply_transforms

_NUM_CROPS = 8
# ASSUME: a transform that isn't random has no reason to change an intensity by more than this, on
# the scale from -1 to 1. A random one may shift them, and add noise, but some of its draws have to
# stay near the original (choice; tried on MONAI's and TorchIO's transforms).
_MAX_FIXED_CHANGE = 0.02
_MAX_NEAR_SHIFT = 0.3
_MAX_NEAR_NOISE = 0.5
_NUM_DRAWS = 64
_MIN_NEAR_DRAWS = 6
_SMOOTHING_VOX = 5
# ASSUME: the order is reversed if so many voxels on one side of a level correlate this negatively
# with their new values, in several crops (choice; tried likewise).
_LEVELS = (-1.0, -0.5, 0.0, 0.5)
_MIN_VOXELS = 50
_MAX_REVERSED_CORRELATION = -0.6
_MIN_REVERSED_CROPS = 2


def read_crops(samples: SampleSet, indices: Sequence[int], settings: TrainingConfig) -> Tensor:
    """Return crops (crop, channel, z, y, x) from -1 to 1 of some samples, each on a structure."""
    crop_vox = np.array(settings.train_crop_vox)
    crops = []
    for index in spread_out(indices, _NUM_CROPS):
        voxels = foreground_locations(samples.label_map(index))[:, :3]
        voxels = voxels[np.isfinite(voxels[:, 0])].astype(int)
        size_vox = samples.size_vox[index]
        centre = voxels[len(voxels) // 2] if len(voxels) else size_vox // 2
        start = clip_starts(centre - crop_vox // 2, size_vox, crop_vox)
        crops.append(samples.crop("image", index, start, start + crop_vox))
    return normalize(torch.from_numpy(np.stack(crops)).float(), settings.intensity_window)


def noise(num_channels: int, crop_vox: Sequence[int]) -> Tensor:
    """Return a stand-in for `read_crops`, from -1 to 0.5."""
    generator = torch.Generator().manual_seed(0)
    return 1.5 * torch.rand(1, num_channels, *crop_vox, generator=generator) - 1


def check_transforms(configs: Sequence[UserTransform], crops: Tensor) -> None:
    """Try the transforms on crops (crop, channel, z, y, x): together, and then one by one.

    Raises:
        InputError: If they fail, even rarely; or if one that isn't `is_intended` always changes the
            intensities' range, or reverses their order.
    """
    # Even a single image gets several draws.
    crops = crops[torch.arange(_NUM_CROPS) % len(crops)]
    apply_transforms(configs, crops.clone(), seed=0, prob=1.0)

    faults = [_find_fault(config, crops) for config in configs]
    if not any(faults):
        return
    pairs = list(zip(configs, faults, strict=True))
    kept = [
        config.non_defaults() | ({"is_intended": True} if fault else {}) for config, fault in pairs
    ]
    others = [config.non_defaults() for config, fault in pairs if not fault]
    raise InputError(
        "; ".join(f"{config.class_path} {fault}" for config, fault in pairs if fault),
        "only random augmentations under 'transforms', with no preprocessing: they aren't "
        "applied at prediction, and the intensities that they receive are already scaled to the "
        "range -1 to 1",
        "put one of these lines into the experiment's file. If this effect is intended: "
        f"`{yaml_line('transforms', kept)}`. Otherwise: `{yaml_line('transforms', others)}`",
    )


def _find_fault(config: UserTransform, crops: Tensor) -> str | None:
    # One that pads or crops only works together with the others.
    if config.is_intended or errors_of(lambda: _draw(config, crops[0], seed=0, prob=1.0)):
        return None
    forced = (_draw(config, crop, seed, prob=1.0) for seed, crop in enumerate(crops))
    if sum(itertools.starmap(_is_reversed, forced)) >= _MIN_REVERSED_CROPS:
        return "reverses the order of some or all intensities"
    changed = next((crop for crop in crops if _has_fixed_change(config, crop)), None)
    if changed is None and _comes_near(config, crops):
        return None
    before, after = map(_describe, _draw(config, crops[0] if changed is None else changed, seed=0))
    return f"always changes the intensities, in one crop from {before} into {after}"


def _draw(
    config: UserTransform, crop: Tensor, seed: int, **overrides: object
) -> tuple[Tensor, Tensor]:
    """Return a crop (channel, z, y, x) whose voxels have only moved, and the transformed crop."""
    # A transform may work in place.
    transformed = apply_transforms([config], crop[None].clone(), seed, **overrides)
    moved = torch.cat([transformed.follow(channel[None]) for channel in crop])
    return moved, torch.where(transformed.sources >= 0, transformed.images[0], moved)


def _has_fixed_change(config: UserTransform, crop: Tensor) -> bool:
    """Return whether every draw changes a crop's intensities in the same way."""
    moved, first = _draw(config, crop, seed=0)
    # Interpolation changes single voxels too, so this only applies if none has moved.
    if not torch.equal(moved, crop) or (first - crop).abs().max() <= _MAX_FIXED_CHANGE:
        return False
    return all(torch.equal(_draw(config, crop, seed)[1], first) for seed in range(_NUM_DRAWS))


def _comes_near(config: UserTransform, crops: Tensor) -> bool:
    """Return whether enough draws resemble the crops that prediction will see."""
    draws = (_draw(config, crops[seed % len(crops)], seed) for seed in range(_NUM_DRAWS))
    near_counts = itertools.accumulate(itertools.starmap(_is_near, draws))
    return any(count >= _MIN_NEAR_DRAWS for count in near_counts)


def _is_near(before: Tensor, after: Tensor) -> bool:
    # The halves are regions, since a mere blur would shift the darkest and brightest single voxels.
    padded = functional.pad(before, [_SMOOTHING_VOX // 2] * 6, mode="replicate")
    smooth = functional.avg_pool3d(padded, _SMOOTHING_VOX, stride=1)
    change = after - before
    halves = (smooth <= smooth.median(), smooth >= smooth.median())
    is_shifted = any(change[half].median().abs() > _MAX_NEAR_SHIFT for half in halves)
    return not is_shifted and bool(change.abs().median() <= _MAX_NEAR_NOISE)


def _is_reversed(before: Tensor, after: Tensor) -> bool:
    parts = [side for level in _LEVELS for side in (before < level, before >= level)]
    return any(
        torch.corrcoef(torch.stack([before[part], after[part]]))[0, 1] < _MAX_REVERSED_CORRELATION
        for part in parts
        if part.sum() >= _MIN_VOXELS
    )


def _describe(crop: Tensor) -> str:
    return f"{crop.min():.2f} to {crop.max():.2f} (median {crop.median():.2f})"
