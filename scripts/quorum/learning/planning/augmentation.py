"""Choose normalisation and augmentation. No augmentation may change what a label means."""

import itertools
from collections.abc import Iterator, Sequence

import numpy as np

from quorum.config.augmentation import PROBABILITY_KEYS
from quorum.config.planned import GPU_BUDGET
from quorum.config.task import ImageLevelTaskConfig, TaskConfig
from quorum.config.types import Axis, Window, join_windows, list_windows
from quorum.images.intensities import FULL_SCALE
from quorum.learning.planning.draft import Draft
from quorum.learning.planning.fingerprint import EIGHT_BIT_WINDOW, Fingerprint, StructureFingerprint

_AXES: tuple[Axis, ...] = ("z", "y", "x")
# ASSUME: percentiles miss a small finding, and the extremes may be metal or padding. So without
# masks, the window grows by this share of its width at each end, but not below air (choice).
_WINDOW_MARGIN = 0.5
_AIR_HU = -900
# ASSUME: intensities vary in proportion to the window: for nodules, 50 and 20 of 1400 HU.
_SHIFT_SHARE = 0.036
_NOISE_SHARE = 0.014
# ASSUME: intensities without a physical unit also vary by this share of their contrast.
_MAX_CONTRAST_CHANGE = 0.2
_MAX_CT_CONTRAST_CHANGE = 0.1
# ASSUME: a structure keeps to one side if its mean position is this many standard deviations, and
# this share of the image, away from the middle.
_MIN_SIDED_SPREADS = 1.0
_MIN_SIDED_OFFSET = 0.05
# ASSUME: two structures could be each other's mirror image if their sizes differ by less than this.
_MAX_PAIR_SIZE_RATIO = 1.5
_ANY_ANGLE_DEG = 180.0
_SMALL_ANGLE_DEG = 15.0
_FIELD_OF_VIEW = (0.8, 1.25)
_MAX_TRANSLATION = 0.06
# ASSUME: nnU-Net's probabilities (Isensee 2021, doi 10.1038/s41592-020-01008-z).
_NNUNET_DEGRADATIONS = {
    "blur.probability": 0.2,
    "low_resolution.probability": 0.25,
    "gamma.probability": 0.4,
}
# ASSUME: from this many fully labelled patients on, the data vary enough by themselves (choice).
_MIN_PATIENTS_FOR_MILD_AUGMENTATION = 16
# ASSUME: a shorter trial ends before it overfits (choice).
_MIN_STEPS_FOR_STRONG_AUGMENTATION = 500
# ASSUME: these strengths follow trials on a few patients, in which elastic deformation, blur, gamma
# and wider scaling gained nothing. docs/explanations/trials.md has their results.
_STRONG_ANGLE_DEG = 30.0
_STRONG_CONTRAST_CHANGE = 0.6
# ASSUME: tuned on gliomas, trained at one hospital and scored at another.
_OTHER_PROTOCOLS = {
    "channel_dropout.probability": 0.3,
    "channel_contrast.probability": 0.5,
    "channel_contrast.max_gain": 1.5,
}
# ASSUME: tried on darker and paler copies of some of MoNuSeg's and BCCD's training images.
_OTHER_STAINS = {
    "intensity.max_shift": 76.5,
    "intensity.max_scale": 0.5,
    "channel_contrast.probability": 0.8,
    "channel_contrast.max_gain": 1.2,
}


def choose_window(draft: Draft) -> None:
    """Choose the range to which each channel's intensities are clipped."""
    windows, reasons = zip(*plan_windows(draft), strict=True)
    reason = reasons[0]
    if len(set(reasons)) > 1:
        by_channel = zip(draft.data.channels, reasons, strict=True)
        reason = "; ".join(f"{channel.name}: {why}" for channel, why in by_channel)
    draft.choose({"intensity_window": join_windows(windows)}, reason)


def plan_windows(draft: Draft) -> list[tuple[Window, str]]:
    """Return a window and its reason for each channel, or only one if they share their scale.

    Source: nnU-Net also normalises each channel by itself (Isensee 2021,
    doi 10.1038/s41592-020-01008-z).
    """
    return [_plan_window(scale, draft.settings.task) for scale in draft.data.by_scale()]


def choose_intensity_augmentation(draft: Draft) -> None:
    """Choose how much each channel's intensities vary in training."""
    data = draft.data
    scales = data.by_scale()
    why_scarce = _why_strongly_augmented(draft)
    if why_scarce and any(scale.is_scaled_per_image for scale in scales):
        changes = [
            _STRONG_CONTRAST_CHANGE if scale.is_scaled_per_image else _contrast_change(scale)
            for scale in scales
        ]
        draft.choose(
            {"intensity.max_scale": _one_or_each(changes)},
            f"{why_scarce}, and without a unit, a tissue's brightness differs between patients",
        )
    window = draft.settings.intensity_window
    has_whole_range = data.window == window == EIGHT_BIT_WINDOW
    # Learning to ignore colours takes steps: after 300, BiX-Net has a Dice of 0.32 instead of 0.45.
    can_learn_stains = draft.settings.task.predicts_masks and not draft.is_short_of_steps
    if data.is_bright_colour and has_whole_range and can_learn_stains:
        draft.choose(_OTHER_STAINS, "colour images differ in their stain or their lighting")

    shifts, noises = [], []
    for scale, (lower, upper) in _pair_up(scales, list_windows(window)):
        shifts.append(round(_SHIFT_SHARE * (upper - lower), 4))
        is_eight_bit = scale.window == EIGHT_BIT_WINDOW
        noises.append(0.0 if is_eight_bit else round(_NOISE_SHARE * (upper - lower), 4))
    draft.choose(
        {
            "intensity.max_shift": _one_or_each(shifts),
            "intensity.max_scale": _one_or_each([_contrast_change(scale) for scale in scales]),
            "intensity.noise_std": _one_or_each(noises),
        },
        "brightness, contrast and noise vary in proportion to the window",
    )


def choose_spatial_augmentation(draft: Draft) -> None:
    """Choose flips, rotation, scaling and translation, and more for few labels or long runs."""
    _choose_flips(draft)
    why_scarce = _why_strongly_augmented(draft)
    if why_scarce and draft.data.is_scaled_per_image:
        draft.choose(
            {"bias_field.probability": 1.0},
            f"{why_scarce}, and the brightness of images without a unit, as in MR, is uneven",
        )
    if draft.settings.task.predicts_masks and _has_several_sequences(draft.data):
        draft.choose(
            _OTHER_PROTOCOLS, "at another hospital, a sequence may look different or be missing"
        )
    is_isotropic = {"y", "x"} <= set(draft.settings.flip_axes)
    if draft.settings.train_crop_vox[0] == 1 and is_isotropic:
        angle_deg = _ANY_ANGLE_DEG
        reason = "the images may be flipped both ways, so any angle is plausible"
    elif why_scarce:
        angle_deg = _STRONG_ANGLE_DEG
        reason = f"the images have an upright position, but {why_scarce}, so they are tilted more"
    else:
        angle_deg = _SMALL_ANGLE_DEG
        reason = "the images have an upright position, so they are only tilted"
    draft.choose({"rotation.probability": 1.0, "rotation.max_angle_deg": [angle_deg] * 3}, reason)
    draft.choose(
        {
            "scaling.probability": 1.0,
            "scaling.field_of_view": _FIELD_OF_VIEW,
            "max_translation": _MAX_TRANSLATION,
        },
        "structures vary in size and position",
    )
    if draft.budget >= GPU_BUDGET:
        draft.choose(_NNUNET_DEGRADATIONS, "a long run would overfit; these are nnU-Net's")
    if draft.data.window == EIGHT_BIT_WINDOW and not draft.settings.start_from.weights:
        draft.choose(
            {"gamma.probability": _NNUNET_DEGRADATIONS["gamma.probability"]},
            "8-bit images differ in exposure, which a network trained from scratch has to learn",
        )
    unused = dict.fromkeys((*PROBABILITY_KEYS, "elastic.max_displacement_vox"), 0.0)
    defaults = {
        "elastic.grid_vox": draft.settings.elastic.grid_vox,
        "channel_contrast.max_gain": draft.settings.channel_contrast.max_gain,
    }
    draft.choose(unused | defaults, "no gain from these is known for such data and such a budget")


def why_labels_are_scarce(draft: Draft) -> str | None:
    """Return why a segmenter would overfit its few labels, if it would."""
    settings = draft.settings
    num_patients = draft.data.num_fully_drawn_patients
    is_trial = (
        not draft.is_open("max_steps") and settings.max_steps < _MIN_STEPS_FOR_STRONG_AUGMENTATION
    )
    if is_trial or num_patients is None or not settings.task.predicts_masks:
        return None
    if num_patients < _MIN_PATIENTS_FOR_MILD_AUGMENTATION:
        return f"fewer than {_MIN_PATIENTS_FOR_MILD_AUGMENTATION} patients are fully labelled"
    return None


def _plan_window(data: Fingerprint, task: TaskConfig) -> tuple[Window, str]:
    """Return the window for one of `Fingerprint.by_scale`, and its reason."""
    ((lower, upper),) = list_windows(data.window)
    reason = "the intensities inside every structure"
    if data.largest_lesion_vox:
        reason = "the intensities in and around the lesions"
    if data.is_scaled_per_image:
        lower, upper = min(lower, 0), max(upper, FULL_SCALE)
        reason = "the intensities have no unit, so each image is scaled by its own percentiles"
    elif data.window == EIGHT_BIT_WINDOW:
        return EIGHT_BIT_WINDOW, "the whole range of 8 bits"
    elif any(channel.is_suv for channel in data.channels):
        # A lesion's edge lies between its own uptake and that of the tissue around it.
        lower = min(lower, 0)
        reason += ", and all lower uptake"

    has_masks = data.structures or data.are_cubes
    if isinstance(task, ImageLevelTaskConfig) and not has_masks:
        margin = _WINDOW_MARGIN * (upper - lower)
        upper += margin
        begins_with_air = data.is_scaled_per_image or lower <= _AIR_HU
        if not begins_with_air:
            lower -= margin
        reason = "the images' usual intensities, with a margin in which a small finding stands out"
    return (lower, upper), reason


def _contrast_change(data: Fingerprint) -> float:
    has_unit = not (data.window == EIGHT_BIT_WINDOW or data.is_scaled_per_image)
    return _MAX_CT_CONTRAST_CHANGE if has_unit else _MAX_CONTRAST_CHANGE


def _pair_up(
    scales: Sequence[Fingerprint], windows: Sequence[Window]
) -> Iterator[tuple[Fingerprint, Window]]:
    """Yield each channel's scale with its window. A single one of either stands for all."""
    pairs = zip(itertools.cycle(scales), itertools.cycle(windows))
    return itertools.islice(pairs, max(len(scales), len(windows)))


def _one_or_each(amounts: list[float]) -> float | list[float]:
    return amounts if len(amounts) > 1 else amounts[0]


def _why_strongly_augmented(draft: Draft) -> str | None:
    # ASSUME: only 2D networks gain from it. 3D networks lose on four sets of 6 to 15 patients.
    return why_labels_are_scarce(draft) if draft.settings.train_crop_vox[0] == 1 else None


def _has_several_sequences(data: Fingerprint) -> bool:
    return data.is_scaled_per_image and data.num_channels > 1 and not data.is_2d


def _choose_flips(draft: Draft) -> None:
    data = draft.data
    if isinstance(draft.settings.task, ImageLevelTaskConfig):
        draft.choose({"flip_axes": []}, "a class may depend on the side, so nothing is mirrored")
        return
    if data.largest_lesion_vox:
        draft.choose({"flip_axes": _AXES}, "a lesion in the middle of its cube has no side")
        return
    if not data.structures:
        shared_axes = () if len(data.left_right_axes) > 1 else data.left_right_axes
        reason = "without masks, only the patient's left and right are taken as alike"
        draft.choose({"flip_axes": shared_axes}, reason)
        return
    axes = [axis for axis in range(3) if draft.settings.train_crop_vox[axis] > 1]
    objections = {_AXES[axis]: _why_not_flipped(data, axis) for axis in axes}
    reasons = [f"not along {name}, where {why}" for name, why in objections.items() if why]
    draft.choose(
        {"flip_axes": [name for name, why in objections.items() if not why]},
        "; ".join(reasons) or "no structure keeps to one side of the images",
    )


def _why_not_flipped(data: Fingerprint, axis: int) -> str | None:
    """Return why a flip along an axis would give images that contradict their labels, if so."""
    if data.left_right_pair and _AXES[axis] in data.left_right_axes:
        return "a flip would make {} look like {}".format(*data.left_right_pair)
    for first, second in itertools.combinations(data.structures, 2):
        if _could_be_mirror_images(first, second, axis):
            return f"a flip would make {first.name} look like {second.name}"
    for structure in data.structures:
        limit = max(_MIN_SIDED_SPREADS * structure.offset_spread[axis], _MIN_SIDED_OFFSET)
        if abs(structure.offset[axis]) > limit:
            return f"{structure.name} keeps to one side"
    return None


def _could_be_mirror_images(
    first: StructureFingerprint, second: StructureFingerprint, axis: int
) -> bool:
    """Return whether two structures are of similar size, and follow each other along an axis.

    Unlike their positions in the image, this holds in any field of view.
    """
    ratios = np.divide(first.extent_mm, second.extent_mm)
    are_alike = np.maximum(ratios, 1 / ratios).max() < _MAX_PAIR_SIZE_RATIO
    distances = np.abs(np.subtract(first.offset, second.offset))
    return bool(are_alike and distances[axis] > _MIN_SIDED_OFFSET and distances.argmax() == axis)
