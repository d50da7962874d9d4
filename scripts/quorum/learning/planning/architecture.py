"""Choose the network, its crops and its starting weights.

To segment, there are three recipes:

- DINOv2, pretrained on photographs, for 2D images that it can see whole;
- nnU-Net's U-Net, for a budget that only a GPU affords;
- otherwise the compact U-Net, in 2D for thick slices.

A data set that mixes planes is always segmented slice by slice.

To classify, a first run is a linear probe. Otherwise, DINOv2 is fine-tuned on 2D images, and
volumes and thumbnails get a small network.
"""

import bisect
import math
from statistics import geometric_mean

import numpy as np
from numpy.typing import ArrayLike

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.config.planned import GPU_BUDGET
from quorum.config.task import DownsamplingTaskConfig, ImageLevelTaskConfig
from quorum.config.types import Shape
from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.core.yaml_files import Block
from quorum.images.legend import MIN_ATLAS_STRUCTURES
from quorum.images.orientation import are_slices_thick
from quorum.learning.networks.blocks.settings import (
    DINOV2_NUM_BLOCKS,
    DINOV2_PATCH_PX,
    DINOV2_SHA256,
    DINOV2_WEIGHTS,
    Dinov2Config,
)
from quorum.learning.networks.custom import CustomNetworkConfig
from quorum.learning.planning.costs import (
    GROWTH_EXPONENT,
    MIN_SMALL_CROPS,
    WANTED_STEPS,
    NetworkCost,
    affordable_crop_voxels,
    affordable_voxels,
)
from quorum.learning.planning.draft import Draft
from quorum.learning.planning.fingerprint import MIN_LESION_DIAMETER_VOX, Fingerprint
from quorum.learning.planning.linear_probe import plan_linear_probe
from quorum.learning.planning.restoration import plan_restoration
from quorum.learning.planning.topology import (
    MIN_SIDE_VOX,
    UNetTopology,
    as_shape,
    nearest_multiples,
    next_multiples,
    plan_levels,
    widest_crop,
)

# ASSUME: in 2D, a structure is thin below half of one of DINOv2's patches.
_THIN_PX = DINOV2_PATCH_PX / 2
# ASSUME: DINOv2 needs 8 x 8 patches.
_MIN_PRETRAINED_PIXELS = (8 * DINOV2_PATCH_PX) ** 2
# ASSUME: while the budget is small, only the last six blocks learn.
_NUM_TRAINED_BLOCKS = 6
_BUDGET_TO_TRAIN_ALL_BLOCKS = 20
# ASSUME: until then, a segmenter has nine of the 12 blocks, and its images start smaller, but with
# at least 7 x 7 patches (tried on a part of Kvasir-SEG's training images).
_NUM_SEGMENTER_BLOCKS = 9
_INITIAL_SCALE = 7 / 12
_MIN_INITIAL_PIXELS = (7 * DINOV2_PATCH_PX) ** 2
# ASSUME: an image that is this much larger than the budget affords is still seen whole.
_SIZE_TOLERANCE = 2

# ASSUME: the compact U-Net at a budget of 1. At full resolution, its crops are smaller.
_CHANNELS_3D = (24, 48, 64, 96, 128)
_CHANNELS_2D = (24, 32, 48, 64, 96, 128)
_CHANNELS_FOR_THIN = (16, 32, 48, 64)
_CHANNEL_MULTIPLE = 8
_CROP_SHARE_FOR_THIN = 9 / 16
# ASSUME: lesions up to this diameter are small, and get crops of this share of the usual volume
# (tried on pasted metastases).
_SMALL_LESION_VOX = 6
_CROP_SHARE_FOR_LESIONS = 2 / 9
# ASSUME: a network of convolutions predicts images of up to these sizes in one window, as long as
# its logits take at most 256 MB.
_MAX_PREDICTED_PIXELS = 768 * 768
_MAX_PREDICTED_VOXELS = 160**3
_MAX_PREDICTED_VALUES = 1 << 26

# ASSUME: a crop shows this much around a lesion, and is shifted by half of it in training (choice,
# close to the recipe for lung nodules).
_LESION_MARGIN_MM = 6
_CLICK_SHIFT_VOX = (3, 3, 3)
_LESION_CROP_STEP_VOX = 8

# ASSUME: nnU-Net's constants (Isensee 2021, doi 10.1038/s41592-020-01008-z).
_NNUNET_CHANNELS = 32
_NNUNET_MAX_CHANNELS = {2: 512, 3: 320}
_NNUNET_FIRST_CROP_VOXELS = {2: 2048**2, 3: 256**3}
_NNUNET_MIN_LEVELS = 3
MIN_BATCH_SIZE = 2
# ASSUME: with fewer steps than this, a smaller crop is the better use of the budget.
_MIN_GPU_STEPS = 20_000

# ASSUME: a costly network sees 2D images at half their resolution, as the compact U-Net does, if
# that leaves it 60 x 60 pixels (tried with BiX-Net on a part of Kvasir-SEG's training images).
_HALVING = (1, 2, 2)
_MIN_HALVED_PIXELS = 60 * 60

# ASSUME: a classifier's crop is at most twice as wide as the median image, so that one very large
# image doesn't leave the others mostly padding.
_MAX_SIDE_OVER_MEDIAN = 2


def choose_architecture(draft: Draft) -> None:
    """Choose `network`, `start_from`, `crop_vox` and what follows from them.

    Raises:
        InputError: If the data set mixes planes, but its slices alone can't be segmented.
    """
    if draft.is_open("network") and draft.settings.task.predicts_masks:
        _require_known_laterality(draft.data)
    if isinstance(draft.settings.task, ImageLevelTaskConfig):
        _plan_classifier(draft)
    elif draft.settings.task.predicts_images:
        plan_restoration(draft)
    elif _suits_pretrained_segmenter(draft):
        _choose_dinov2(draft, "dinov2_segmenter", _small_budget_segmenter(draft.data))
        draft.choose({"crop_vox": draft.data.large_vox}, "the whole image")
    elif _suits_nnunet(draft):
        _plan_nnunet(draft)
    else:
        _plan_unet(draft)

    if draft.settings.is_linear_probe or isinstance(draft.settings.network, Dinov2Config):
        _choose_dinov2_weights(draft)
    draft.choose(
        {"start_from.weights": None}, "no published weights are known to help this network here"
    )
    draft.choose({"training_crop_vox": None}, "it trains on the crop that it predicts on")
    if draft.settings.is_linear_probe:
        return
    if draft.data.largest_lesion_vox:
        draft.choose({"max_shift_vox": _CLICK_SHIFT_VOX}, "a click is near its lesion's centre")
    # Half of the spare voxels, rounded up: the crop can then reach both ends of the sample.
    spare_vox = np.subtract(draft.data.largest_vox, draft.settings.train_crop_vox)
    draft.choose(
        {"max_shift_vox": np.maximum(spare_vox + 1, 0) // 2}, "crops reach every part of an image"
    )
    input_vox = draft.settings.task.input_vox(draft.settings.crop_vox)
    draft.choose({"network.grid": max(input_vox)}, "the network gets every pixel, and no averages")


def fits_gpu(draft: Draft, cost: NetworkCost, batch_size: int) -> bool:
    """Return whether a batch fits into the GPU's memory, and leaves the budget for enough steps."""
    fits_memory = cost.memory_gb(batch_size) <= draft.settings.gpu_memory_gb
    fits_budget = cost.work(batch_size) * _MIN_GPU_STEPS <= draft.total_work
    return fits_memory and (fits_budget or draft.is_full_length)


def has_only_small_lesions(draft: Draft) -> bool:
    """Return whether all structures to segment are small lesions, and a case has several."""
    data = draft.data
    max_diameter_mm = _SMALL_LESION_VOX * geometric_mean(data.spacing_mm)
    are_small = (
        each.lesions and each.lesions.small_diameter_mm <= max_diameter_mm
        for each in data.structures
    )
    return draft.settings.task.predicts_masks and data.has_several_lesions and all(are_small)


def lesions_too_small_for(block_vox: Shape, data: Fingerprint) -> list[str]:
    """Return the structures whose small lesions one logit per block (z, y, x) might lose."""
    sides_mm = np.multiply(block_vox, data.spacing_mm)[1 if data.is_2d else 0 :]
    min_diameter_mm = MIN_LESION_DIAMETER_VOX * geometric_mean(sides_mm)
    return [
        each.name
        for each in data.structures
        if each.lesions and each.lesions.small_diameter_mm < min_diameter_mm
    ]


def _require_known_laterality(data: Fingerprint) -> None:
    if data.mixes_planes and data.left_right_pair and "z" in data.left_right_axes:
        first, second = data.left_right_pair
        raise InputError(
            "your images were acquired in different planes, so the network learns from one slice "
            f"at a time; but a single sagittal slice doesn't show whether it has {first} or "
            f"{second}",
            "images in one plane, or no structures that differ only in being left or right",
            "put the images of each plane into a folder of their own and train on each, or merge "
            "the two structures under `structures` in the file quorum.yaml in your data folder",
        )


def _may_start_from_dinov2(draft: Draft) -> bool:
    """Return whether the images suit DINOv2, and the settings leave room for it."""
    data = draft.data
    has_weights = draft.settings.may_have_dinov2
    is_free = draft.is_open("network") and draft.given_crop_vox is None and has_weights
    is_grey_or_rgb_2d = data.is_2d and data.num_channels in (1, 3)
    return is_free and is_grey_or_rgb_2d and math.prod(data.median_vox) >= _MIN_PRETRAINED_PIXELS


def _suits_pretrained_segmenter(draft: Draft) -> bool:
    """Return whether DINOv2 can see the images whole, and their structures are thick enough."""
    data = draft.data
    if not (draft.settings.task.predicts_masks and _may_start_from_dinov2(draft)):
        return False
    max_pixels = _SIZE_TOLERANCE * affordable_voxels(draft.budget, is_2d=True, is_segmented=True)
    fits = math.prod(data.median_vox) <= max_pixels
    fits = fits and math.prod(data.large_vox) <= draft.max_crop_voxels
    return fits and not _has_thin_structures(data)


def _has_thin_structures(data: Fingerprint) -> bool:
    """Return whether any structure is only a few pixels thick within a slice."""
    thicknesses_px = (
        np.divide(structure.thickness_mm, data.spacing_mm)[1:] for structure in data.structures
    )
    return any(thickness_px.min() < _THIN_PX for thickness_px in thicknesses_px)


def _small_budget_segmenter(data: Fingerprint) -> Block:
    min_scale = math.sqrt(_MIN_INITIAL_PIXELS / math.prod(data.median_vox))
    return {
        "num_blocks": _NUM_SEGMENTER_BLOCKS,
        "num_frozen_blocks": _NUM_SEGMENTER_BLOCKS - _NUM_TRAINED_BLOCKS,
        "initial_scale": round(max(_INITIAL_SCALE, min_scale), 2),
    }


def _choose_dinov2(draft: Draft, name: str, for_small_budget: Block) -> None:
    settings = for_small_budget if draft.budget < _BUDGET_TO_TRAIN_ALL_BLOCKS else {}
    draft.choose(
        {"network": {"name": name, **settings}},
        "the images are 2D and can be seen whole, so a pretrained transformer learns them fastest",
    )


def _choose_dinov2_weights(draft: Draft) -> None:
    draft.choose(
        {"start_from.weights": DINOV2_WEIGHTS}, "DINOv2 has learned from 142 million photographs"
    )
    if draft.settings.start_from.weights == DINOV2_WEIGHTS:
        draft.settings = draft.settings.with_changes(
            {"start_from": {"sha256": DINOV2_SHA256}}, "the plan"
        )


def _plan_classifier(draft: Draft) -> None:
    """Plan a task with one prediction per image, whose crop is the whole image."""
    data = draft.data
    task = draft.settings.task
    assert isinstance(task, ImageLevelTaskConfig)
    whole_vox = np.minimum(data.largest_vox, np.multiply(_MAX_SIDE_OVER_MEDIAN, data.median_vox))
    if draft.settings.is_linear_probe:
        plan_linear_probe(draft, whole_vox[1:])
        return
    if _may_start_from_dinov2(draft):
        num_frozen = DINOV2_NUM_BLOCKS - _NUM_TRAINED_BLOCKS
        _choose_dinov2(draft, "dinov2_classifier", {"num_frozen_blocks": num_frozen})
    else:
        draft.choose(
            {"network": {"name": "class_map"}},
            "volumes, thumbnails and other channels than grey or colour get a small network",
        )
    if not draft.is_open("crop_vox"):
        return

    if max(task.downsampling) == 1 and draft.given_crop_vox is None:
        task = task.replace(downsampling=_choose_downsampling(draft))
        draft.settings = draft.settings.replace(task=task)
    divisors = np.multiply(task.downsampling, _divisors(draft, whole_vox))
    reason = "the whole image"
    if max(task.downsampling) > 1:
        reason += f", downsampled by {list(task.downsampling)} to fit the budget"
    draft.choose({"crop_vox": _within_cubes(draft, whole_vox, divisors)}, reason)


def _choose_downsampling(draft: Draft) -> list[int]:
    """Return the factors (z, y, x) with which the budget affords the median image."""
    data = draft.data
    median_vox = np.array(data.median_vox)
    max_voxels = affordable_voxels(draft.budget, is_2d=data.is_2d, is_segmented=False)
    factors = np.ones(3, int)
    while np.prod(median_vox / factors) > min(_SIZE_TOLERANCE * max_voxels, draft.max_crop_voxels):
        is_long = median_vox / factors >= 2 * MIN_SIDE_VOX
        spacing_mm = np.where(is_long, factors * data.spacing_mm, np.inf)
        # The finest axes come first, so thick slices stay.
        factors += np.isclose(spacing_mm, spacing_mm.min(), rtol=0.1)
    return [int(factor) for factor in factors]


def _suits_nnunet(draft: Draft) -> bool:
    levels = plan_levels(draft.data.median_vox, draft.data.spacing_mm)
    is_free = draft.is_open("network") and draft.settings.task.predicts_masks
    return is_free and draft.budget >= GPU_BUDGET and len(levels.kernels) >= _NNUNET_MIN_LEVELS


def _plan_nnunet(draft: Draft) -> None:
    """Plan as nnU-Net does: shrink the crop until a batch of two fits into memory and budget."""
    data = draft.data
    settings = draft.settings
    if crop_vox := draft.given_crop_vox:
        levels = plan_levels(crop_vox, data.spacing_mm)
        draft.choose({"network": _nnunet_network(levels)}, "nnU-Net's U-Net for this crop")
        draft.choose({"crop_vox": crop_vox}, "it predicts on the crop that it trains on")
        return

    def fits(crop_vox: Shape) -> bool:
        if math.prod(crop_vox) > draft.max_crop_voxels:
            return False
        network = NETWORKS.parse(_nnunet_network(plan_levels(crop_vox, data.spacing_mm)))
        return fits_gpu(draft, draft.cost_of(network, crop_vox), MIN_BATCH_SIZE)

    crops_vox = _nnunet_crops(draft)
    # If none fits, this is the smallest.
    crop_vox = crops_vox[bisect.bisect_left(crops_vox[:-1], True, key=fits)]
    network = _nnunet_network(plan_levels(crop_vox, data.spacing_mm))
    draft.choose({"network": network}, "the budget is a GPU's, so this is nnU-Net's U-Net")
    draft.choose(
        {"crop_vox": crop_vox},
        f"the largest crop of which the budget and {settings.gpu_memory_gb:g} GB afford two",
    )


def _nnunet_crops(draft: Draft) -> list[Shape]:
    """Return the crops that nnU-Net tries, from the largest to the smallest.

    The first has equal sides in mm, but is cut off at the borders of the median image.
    """
    data = draft.data
    num_dimensions = 2 if data.is_2d or data.mixes_planes else 3
    median_vox = (1, *data.median_vox[1:]) if data.mixes_planes else data.median_vox
    aspect = np.where(np.greater(median_vox, 1), np.reciprocal(data.spacing_mm), 1)
    scale = (_NNUNET_FIRST_CROP_VOXELS[num_dimensions] / aspect.prod()) ** (1 / num_dimensions)
    wanted_vox = np.minimum(np.rint(aspect * scale), median_vox)
    crops_vox: list[Shape] = []
    while True:
        levels = plan_levels(wanted_vox, data.spacing_mm)
        if crops_vox and len(levels.kernels) < _NNUNET_MIN_LEVELS:
            return crops_vox
        crops_vox.append(next_multiples(wanted_vox, levels.divisors))
        wanted_vox = _shorten_widest_side(crops_vox[-1], draft)


def _shorten_widest_side(crop_vox: Shape, draft: Draft) -> FloatArray:
    """Return the next smaller crop: the side that covers most of the median image loses a step."""
    spacing_mm = draft.data.spacing_mm
    sides_vox = np.array(crop_vox, float)
    coverage = np.where(sides_vox > 1, sides_vox / draft.data.median_vox, 0)
    axis = np.argsort(coverage, kind="stable")[-1]
    # A shorter side may be halved less often, and then loses less.
    shortened_vox = sides_vox.copy()
    shortened_vox[axis] -= plan_levels(sides_vox, spacing_mm).divisors[axis]
    sides_vox[axis] -= plan_levels(shortened_vox, spacing_mm).divisors[axis]
    return sides_vox


def _nnunet_network(levels: UNetTopology) -> Block:
    max_channels = _NNUNET_MAX_CHANNELS[2 if levels.kernels[-1][0] == 1 else 3]
    return {
        "name": "dynunet",
        "channels": [
            min(_NNUNET_CHANNELS * 2**level, max_channels) for level in range(len(levels.kernels))
        ],
        "strides": [(1, 1, 1), *levels.strides],
        "kernels": levels.kernels,
        "deep_supervision": True,
    }


def _plan_unet(draft: Draft) -> None:
    """Plan the compact U-Net, or the crops of a network that the user has chosen."""
    data = draft.data
    settings = draft.settings
    may_take_slices = draft.is_open("network") and settings.task.predicts_masks
    is_2d = (
        data.is_2d or (_suits_slices(data) and may_take_slices) or settings.network.dimensions == 2
    )

    crop_voxels = min(affordable_crop_voxels(draft.budget, is_2d=is_2d), draft.max_crop_voxels)
    wanted_vox: ArrayLike
    if draft.given_crop_vox:
        wanted_vox = draft.given_crop_vox
    elif data.common_lesion_vox and not is_2d:
        wanted_vox = _crop_around(data.common_lesion_vox, data)
    else:
        share = _CROP_SHARE_FOR_THIN if _needs_full_resolution(data) else 1
        shape_vox = (1, *data.median_vox[1:]) if is_2d else data.median_vox
        wanted_vox = widest_crop(shape_vox, data.spacing_mm, share * crop_voxels)

    is_compact = draft.is_open("network")
    strides = plan_levels(np.rint(wanted_vox), data.spacing_mm).strides or [(1, 1, 1)]
    if draft.given_crop_vox:
        strides = _dividing_strides(strides, draft.given_crop_vox)
    if not draft.is_open("crop_vox"):
        strides = _dividing_strides(strides, settings.crop_vox)
    _choose_compact_unet(draft, strides, is_2d=as_shape(np.rint(wanted_vox))[0] == 1)
    if draft.is_open("network.strides"):
        num_strides = settings.network.num_strides
        padded = [*strides, *[(1, 1, 1)] * num_strides][:num_strides]
        draft.choose({"network.strides": padded}, "an axis is halved while it is long and fine")

    if not draft.is_open("crop_vox"):
        return
    divisors = _divisors(draft, np.rint(wanted_vox))
    reason = "as much of an image as the budget affords, with equal sides in mm"
    if not is_compact and _is_short_of_steps(draft, _within_cubes(draft, wanted_vox, divisors)):
        draft.is_short_of_steps = True
        if _may_halve(draft, wanted_vox, divisors):
            task = settings.task.replace(downsampling=_HALVING)
            draft.settings = draft.settings.replace(task=task)
            reason += "; the network sees it at half the resolution, which affords more steps"
    if isinstance(draft.settings.task, DownsamplingTaskConfig):
        divisors = as_shape(np.multiply(divisors, draft.settings.task.downsampling))
    crop_vox = _within_cubes(draft, wanted_vox, divisors)
    if data.largest_lesion_vox and not is_2d:
        largest_vox = next_multiples(_crop_around(data.largest_lesion_vox, data), divisors)
        if is_compact:
            draft.choose({"training_crop_vox": crop_vox}, "it holds nine of ten training lesions")
        draft.choose(
            {"crop_vox": _within_cubes(draft, np.maximum(largest_vox, crop_vox), divisors)},
            "it holds the largest training lesion, as far as the cube does",
        )
    elif is_compact and draft.is_open("training_crop_vox") and not data.are_cubes:
        window_vox = _prediction_window(data, divisors, is_2d=is_2d)
        if has_only_small_lesions(draft) and not is_2d:
            small_vox = widest_crop(
                crop_vox, data.spacing_mm, _CROP_SHARE_FOR_LESIONS * crop_voxels
            )
            draft.choose(
                {"training_crop_vox": nearest_multiples(small_vox, divisors)},
                "small lesions need little context, and more crops show more of them",
            )
        draft.choose({"training_crop_vox": crop_vox}, reason)
        draft.choose(
            {"crop_vox": np.maximum(window_vox, crop_vox)},
            "it predicts most images, or slices, in as few windows as the memory allows",
        )
    else:
        draft.choose({"crop_vox": crop_vox}, reason)


def _is_short_of_steps(draft: Draft, crop_vox: Shape) -> bool:
    """Return whether the budget affords a bundled network too few steps to learn 2D images."""
    settings = draft.settings
    network = settings.network
    task = settings.task
    is_segmented = draft.data.is_2d and task.predicts_masks and not draft.data.are_cubes
    is_untouched = isinstance(task, DownsamplingTaskConfig) and max(task.downsampling) == 1
    is_pretrained = settings.start_from.weights or isinstance(network, Dinov2Config)
    # A user's class hasn't been tried yet, and may refuse this crop or a smaller one.
    is_bundled = not isinstance(network, CustomNetworkConfig)
    is_planned = settings.budget and draft.is_open("max_steps") and not draft.given_crop_vox
    if is_pretrained or not (is_segmented and is_untouched and is_bundled and is_planned):
        return False
    step_work = draft.cost_of(network, crop_vox).work(MIN_SMALL_CROPS)
    return step_work * WANTED_STEPS > draft.total_work


def _may_halve(draft: Draft, wanted_vox: ArrayLike, divisors: Shape) -> bool:
    """Return whether the structures, and the network's levels, survive half the resolution."""
    data = draft.data
    halved_vox = nearest_multiples(np.divide(wanted_vox, _HALVING), divisors)
    has_room = math.prod(halved_vox) >= _MIN_HALVED_PIXELS and halved_vox != divisors
    is_coarse = not (data.object_kind or _has_thin_structures(data))
    return has_room and is_coarse and not draft.settings.network.num_sampled_masks


def _crop_around(lesion_vox: Shape, data: Fingerprint) -> Shape:
    sides_vox = np.add(lesion_vox, np.divide(2 * _LESION_MARGIN_MM, data.spacing_mm))
    crop_vox = next_multiples(np.ceil(sides_vox), [_LESION_CROP_STEP_VOX] * 3)
    return as_shape(np.minimum(crop_vox, data.largest_vox))


def _prediction_window(data: Fingerprint, divisors: Shape, *, is_2d: bool) -> Shape:
    """Return the window in which the compact U-Net predicts whole images.

    Its batch normalisation doesn't depend on the window, and fewer windows overlap less.
    """
    whole_vox = (1, *data.large_vox[1:]) if is_2d else data.large_vox
    max_voxels = _MAX_PREDICTED_PIXELS if is_2d else _MAX_PREDICTED_VOXELS
    max_voxels = min(max_voxels, _MAX_PREDICTED_VALUES // data.num_labels)
    return next_multiples(np.rint(widest_crop(whole_vox, data.spacing_mm, max_voxels)), divisors)


def _suits_slices(data: Fingerprint) -> bool:
    # A sagittal slice doesn't show on which side it is.
    needs_side = data.left_right_pair is not None and data.left_right_axes == ("z",)
    return data.mixes_planes or (are_slices_thick(data.spacing_mm) and not needs_side)


def _needs_full_resolution(data: Fingerprint) -> bool:
    """Return whether convolutions at full resolution are worth their cost. In volumes, never."""
    return data.is_2d and _has_thin_structures(data)


def _choose_compact_unet(draft: Draft, strides: list[Shape], *, is_2d: bool) -> None:
    data = draft.data
    widths: tuple[int, ...] = _CHANNELS_2D if is_2d else _CHANNELS_3D
    reason = "a U-Net that is quick on a CPU"
    if _needs_full_resolution(data):
        widths = _CHANNELS_FOR_THIN
        strides = [(1, 1, 1), *strides]
        reason += "; its first level has the full resolution, for the thin structures"
    if is_2d and data.mixes_planes:
        reason += "; in 2D, as the images' slices are in different planes"
    elif is_2d and not data.is_2d:
        ratio = data.spacing_mm[0] / max(data.spacing_mm[1:])
        reason += f"; in 2D, as slices are {ratio:.1f} times as thick as their pixels are wide"
    elif not is_2d and are_slices_thick(data.spacing_mm) and data.left_right_pair:
        reason += "; in 3D, as a sagittal slice can't tell {} from {}".format(*data.left_right_pair)

    num_levels = min(len(widths), len(strides))
    grown = np.array(widths[:num_levels]) * draft.budget**GROWTH_EXPONENT
    channels = _CHANNEL_MULTIPLE * np.rint(grown / _CHANNEL_MULTIPLE).clip(min=1).astype(int)
    network = {"name": "compact_unet", "channels": channels, "strides": strides[:num_levels]}
    if _suits_coarse_head(data, block_vox=strides[0]):
        network["has_coarse_head"] = True
        reason += f"; with {data.num_structures} structures, it gives one logit per block of voxels"
    draft.choose({"network": network}, reason)


def _suits_coarse_head(data: Fingerprint, block_vox: Shape) -> bool:
    """Return whether an atlas' logits would take most of a step, and no lesion needs them all."""
    is_atlas = data.num_structures >= MIN_ATLAS_STRUCTURES and not data.object_kind
    return is_atlas and math.prod(block_vox) > 1 and not lesions_too_small_for(block_vox, data)


def _dividing_strides(strides: list[Shape], sides_vox: ArrayLike) -> list[Shape]:
    """Return the strides, but with 1 wherever a side of a given crop can't be halved evenly."""
    remaining_vox = np.array(sides_vox)
    dividing = []
    for stride in strides:
        dividing.append(as_shape(np.gcd(stride, remaining_vox)))
        remaining_vox //= dividing[-1]
    return dividing


def _divisors(draft: Draft, crop_vox: ArrayLike) -> Shape:
    """Return what the sides of a crop of about this size must be multiples of."""
    network: NetworkConfig = draft.settings.network.for_crop(as_shape(crop_vox))
    return network.crop_divisors()


def _within_cubes(draft: Draft, wanted_vox: ArrayLike, divisors: ArrayLike) -> Shape:
    """Return the nearest crop that the network takes. Only whole images may be padded for it."""
    crop_vox = nearest_multiples(wanted_vox, divisors)
    if not draft.data.are_cubes:
        return crop_vox
    largest_vox = (np.array(draft.data.largest_vox) // np.asarray(divisors)).clip(min=1) * divisors
    return as_shape(np.minimum(crop_vox, largest_vox))
