"""Post-processing of a nodule's predicted probability. The validation fold chooses the steps.

Each step is optional, and they run in this order:

    crf        a fully connected conditional random field, followed by the threshold
    component  keep only the connected component nearest to the click
    holes      fill enclosed holes

A *choice* is written as its steps joined by `+`, or as `none`.
"""

from collections.abc import Collection, Sequence
from itertools import combinations

import numpy as np
from numpy.typing import ArrayLike
from pydantic import Field

from quorum.chest.nodule_masks import clean_mask, threshold_mask
from quorum.core.arrays import BoolArray, FloatArray
from quorum.core.settings import Settings
from quorum.inference.crf import crf_probability

STEPS = ("crf", "component", "holes")
NONE = "none"


class PointRule(Settings):
    """How the probability around a click becomes a mask."""

    threshold: float = Field(ge=0, le=1)
    """The lowest probability inside the mask."""
    postprocess: str = NONE
    """The choice of steps."""


def joint_rule(rules: Sequence[PointRule]) -> PointRule:
    """Return an ensemble's rule: the mean threshold, and each step that most of its runs chose."""
    chosen_steps = [step for rule in rules for step in steps_of(rule.postprocess)]
    majority_steps = [step for step in STEPS if chosen_steps.count(step) > len(rules) / 2]
    threshold = float(np.mean([rule.threshold for rule in rules]))
    return PointRule(threshold=threshold, postprocess=choice_of(majority_steps))


def probability_to_mask(
    probability: FloatArray, image: FloatArray, *, choice: str, threshold: float, point: ArrayLike
) -> BoolArray:
    """Return the post-processed mask (z, y, x) at a click.

    Args:
        probability: The network's output: (z, y, x).
        image: The network's input, from -1 to 1, which only the CRF needs.
        choice: The steps, such as `component+holes`.
        threshold: As for `threshold_mask`, which lowers it for a faint nodule.
        point: The click (z, y, x) [voxels].
    """
    if "crf" in steps_of(choice):
        probability = crf_probability(probability, image)
    return postprocess_mask(threshold_mask(probability, threshold, point), choice, point)


def postprocess_mask(mask: BoolArray, choice: str, point: ArrayLike) -> BoolArray:
    """Return a mask (z, y, x) after the steps `component` and `holes`, if `choice` has them.

    `point` is the click (z, y, x) [voxels].
    """
    steps = steps_of(choice)
    return clean_mask(
        mask, point, keeps_nearest_component="component" in steps, fills_holes="holes" in steps
    )


def postprocess_by_choice(
    mask: BoolArray, choices: Sequence[str], point: ArrayLike
) -> list[BoolArray]:
    """Return the result of `postprocess_mask` for each choice, without repeating shared steps.

    Each choice must come after the one that lacks only its last step, as in `all_choices`.
    """
    masks = {NONE: mask}
    for choice in choices:
        steps = steps_of(choice)
        before_last_step = masks[choice_of(steps[:-1])]
        masks[choice] = postprocess_mask(before_last_step, choice_of(steps[-1:]), point)
    return [masks[choice] for choice in choices]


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
