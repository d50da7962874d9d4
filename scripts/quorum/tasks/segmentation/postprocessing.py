"""Post-processing of a nodule's predicted probability. The validation fold chooses the steps.

Each step is optional, and they run in this order:

    crf        a fully connected conditional random field, followed by the threshold
    component  keep only the connected component nearest to the click
    holes      fill enclosed holes

A *choice* is written as its steps joined by `+`, or as `none`.
"""

from collections.abc import Collection
from itertools import combinations

import numpy as np
from numpy.typing import ArrayLike
from scipy import ndimage

from quorum.core.arrays import BoolArray, FloatArray
from quorum.tasks.segmentation.crf import crf_probability

STEPS = ("crf", "component", "holes")
NONE = "none"
# ASSUME: below this, there is nothing to segment, although someone clicked there.
MIN_PEAK_PROBABILITY = 0.2


def postprocess_probability(
    probability: FloatArray, image: FloatArray, *, choice: str, threshold: float, point: ArrayLike
) -> FloatArray:
    """Return a probability that gives the post-processed mask when it is thresholded.

    Voxels that post-processing removes get 0, and those that it adds get the threshold. If no
    voxel reaches the threshold, `threshold_mask` may lower it; its voxels then count as added.

    Args:
        probability: The network's output: (z, y, x).
        image: The network's input, from -1 to 1, which only the CRF needs.
        choice: The steps, such as `component+holes`.
        threshold: The lowest probability of a voxel in the mask.
        point: The click (z, y, x) [voxels].
    """
    if "crf" in steps_of(choice):
        probability = crf_probability(probability, image)
    mask_before = probability >= threshold
    mask_after = postprocess_mask(threshold_mask(probability, threshold), choice, point)
    probability = np.where(mask_before & ~mask_after, np.float32(0), probability)
    return np.where(mask_after & ~mask_before, _round_up_to_float16(threshold), probability)


def threshold_mask(probability: FloatArray, threshold: float) -> BoolArray:
    """Return the mask (z, y, x) of the voxels whose probability reaches the threshold.

    If none does, the threshold is lowered to half of the highest probability, because someone
    clicked on a nodule. The mask stays empty if that probability is below `MIN_PEAK_PROBABILITY`.
    """
    peak = probability.max(initial=0)
    if MIN_PEAK_PROBABILITY <= peak < threshold:
        threshold = peak / 2
    return probability >= threshold


def postprocess_mask(mask: BoolArray, choice: str, point: ArrayLike) -> BoolArray:
    """Return a mask (z, y, x) after the steps `component` and `holes`, if `choice` has them.

    `point` is the click (z, y, x) [voxels].
    """
    steps = steps_of(choice)
    if ("component" not in steps and "holes" not in steps) or not mask.any():
        return mask
    # A nodule is a small part of its crop, so work in its bounding box.
    box = ndimage.find_objects(mask.astype(np.uint8))[0]
    inner_mask = mask[box]
    if "component" in steps:
        corner = [side.start for side in box]
        inner_mask = nearest_component(inner_mask, np.asarray(point) - corner)
    if "holes" in steps:
        inner_mask = fill_holes(inner_mask)
    processed = np.zeros_like(mask)
    processed[box] = inner_mask
    return processed


def nearest_component(mask: BoolArray, point: ArrayLike) -> BoolArray:
    """Return the 6-connected component of a mask that is nearest to a point (z, y, x), if any."""
    labels, num_components = ndimage.label(mask)
    if num_components < 2:
        return np.asarray(mask, bool)
    voxels = np.argwhere(labels)
    squared_distances = ((voxels - np.asarray(point)) ** 2).sum(1)
    nearest_voxel = voxels[np.argmin(squared_distances)]
    component: BoolArray = labels == labels[tuple(nearest_voxel)]
    return component


def fill_holes(mask: BoolArray) -> BoolArray:
    """Return a mask (z, y, x) with all enclosed holes filled."""
    # A border of background joins all that is outside into the component at the corner.
    background_labels, _ = ndimage.label(np.pad(~mask, 1, constant_values=True))
    is_mask_or_hole: BoolArray = background_labels != background_labels[0, 0, 0]
    return is_mask_or_hole[1:-1, 1:-1, 1:-1]


def all_choices(steps: Collection[str]) -> list[str]:
    """Return every combination of some steps as a choice, those with the fewest steps first."""
    ordered_steps = [step for step in STEPS if step in steps]
    sizes = range(len(ordered_steps) + 1)
    return [choice_of(subset) for size in sizes for subset in combinations(ordered_steps, size)]


def choice_of(steps: Collection[str]) -> str:
    """Return the choice that applies these steps, such as `component+holes`."""
    return "+".join(step for step in STEPS if step in steps) or NONE


def steps_of(choice: str) -> list[str]:
    """Return the steps that a choice applies."""
    return [] if choice == NONE else choice.split("+")


def _round_up_to_float16(threshold: float) -> np.float32:
    """Return a value that still reaches the threshold when it is stored, as float16."""
    rounded = np.float16(threshold)
    if rounded < threshold:
        rounded = np.nextafter(rounded, np.float16(1))
    return np.float32(rounded)
