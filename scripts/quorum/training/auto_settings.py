"""Choose the settings that a plan leaves `auto` from the samples."""

import numpy as np

from quorum.core.config import AUTO, has_auto
from quorum.core.errors import InputError

# ASSUME: crops and batches of the nodules' size suit a CPU: four crops of 32 x 64 x 64 voxels;
# for outlines two, as in nnU-Net.
CROP_VOXELS, STEP_VOXELS = 1 << 17, 1 << 19
FLAT_CROP_VOXELS = 1 << 16
MAX_BATCH = 16
# ASSUME: an axis is halved while at least 4 voxels remain and its spacing is less than twice the
# smallest (Isensee 2021, nnU-Net, doi 10.1038/s41592-020-01008-z).
MIN_SIDE_VOX, MAX_RATIO = 4, 2
# ASSUME: intensities vary in proportion to the window: for nodules, 50 and 20 of 1400 HU (choice).
SHIFT_SHARE, NOISE_SHARE = 0.036, 0.014


def settle(settings: dict, about: dict) -> dict:
    """Return the settings with every `auto` chosen from the samples; `about` is the table grid."""
    open_keys = [k for k, value in settings.items() if k != "speed" and has_auto(value)]
    if not open_keys:
        return settings
    if not about:
        raise InputError(
            f"the experiment has auto for {', '.join(open_keys)}, but no table of the images",
            "check_samples/grid.csv", "add --grid, or set them in the experiment's file",
        )  # fmt: skip
    from quorum.networks import crop_divisors

    found, network, shape = {}, dict(settings["network"]), np.array(about["shape_vox"], int)
    crop = widest_crop(np.minimum(about["median_vox"], shape), about["spacing_mm"])
    if network.get("strides") == AUTO:
        levels = len(network["channels"]) - 1
        network["strides"] = choose_strides(crop, about["spacing_mm"], levels)
    if settings["crop_vox"] == AUTO:
        dimensions = 2 if shape[0] == 1 else 3
        steps = np.array(crop_divisors({"dimensions": dimensions, **network}))
        # To the nearest multiple that fits into the samples.
        found["crop_vox"] = np.maximum(np.minimum(np.rint(crop / steps), shape // steps), 1) * steps
    crop = np.array(found.get("crop_vox", settings["crop_vox"]), int)
    if network.get("grid") == AUTO:  # each pixel is an input
        network["grid"] = int(crop.max())
    found["max_shift_vox"] = np.maximum(shape - crop + 1, 0) // 2
    most = STEP_VOXELS // max(int(np.prod(settings["training_crop_vox"] or crop)), 1)
    found = {name: value.astype(int).tolist() for name, value in found.items()}
    most //= 2 if settings["task"]["name"] == "segmentation" else 1
    found["batch_size"] = min(max(most, 2), MAX_BATCH)
    found["hu_window"] = about["window"]
    window = about["window"] if settings["hu_window"] == AUTO else settings["hu_window"]
    shares = {"max_shift_hu": SHIFT_SHARE, "noise_hu": NOISE_SHARE}
    change = {name: round(share * (window[1] - window[0]), 4) for name, share in shares.items()}
    intensity = filled(settings["intensity"], change)
    return {**filled(settings, found), "network": network, "intensity": intensity}


def filled(settings: dict, found: dict) -> dict:
    """Return settings with every `auto` replaced by the chosen value."""
    return {key: found[key] if value == AUTO else value for key, value in settings.items()}


def widest_crop(shape_vox, spacing_mm) -> np.ndarray:
    """Return the largest crop with equal sides in mm, limited by the image's size."""
    most = FLAT_CROP_VOXELS if shape_vox[0] == 1 else CROP_VOXELS
    spacing = np.array(spacing_mm)
    lengths = np.geomspace(spacing.min(), (shape_vox * spacing).max(), 500)
    crops = np.clip(lengths[:, None] / spacing, 1, shape_vox)
    return crops[np.prod(crops, axis=1) <= most][-1]


def choose_strides(crop, spacing_mm, num_levels: int) -> list:
    """Return each level's strides: one number, or one each for z, y and x."""
    side, spacing, strides = np.array(crop, float), np.array(spacing_mm, float), []
    for _ in range(num_levels):
        is_long = side >= 2 * MIN_SIDE_VOX
        shortest = spacing[is_long].min(initial=np.inf)
        halved = np.where(is_long & (spacing < MAX_RATIO * shortest), 2, 1)
        side, spacing = side / halved, spacing * halved
        strides.append(2 if (halved == 2).all() else halved.tolist())
    return strides
