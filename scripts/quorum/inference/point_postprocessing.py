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

    def refine(self, probability: FloatArray, image: FloatArray) -> FloatArray:
        """Return a probability (z, y, x) after any CRF, for an image from -1 to 1."""
        if "crf" in steps_of(self.postprocess):
            return crf_probability(probability, image)
        return probability

    def mask(self, probability: FloatArray, point: ArrayLike) -> BoolArray:
        """Return the mask (z, y, x) at a click (z, y, x) [voxels], by all steps but the CRF."""
        above = threshold_mask(probability, self.threshold, point)
        return postprocess_mask(above, self.postprocess, point)


def joint_rule(rules: Sequence[PointRule]) -> PointRule:
    """Return an ensemble's rule: the mean threshold, and each step that most of its runs chose."""
    chosen_steps = [step for rule in rules for step in steps_of(rule.postprocess)]
    majority_steps = [step for step in STEPS if chosen_steps.count(step) > len(rules) / 2]
    threshold = float(np.mean([rule.threshold for rule in rules]))
    return PointRule(threshold=threshold, postprocess=choice_of(majority_steps))


def probability_to_mask(
    probability: FloatArray, image: FloatArray, *, choice: str, threshold: float, point: ArrayLike
) -> BoolArray:
    """Return the mask (z, y, x) at a click, after all steps of a `PointRule`."""
    rule = PointRule(threshold=threshold, postprocess=choice)
    return rule.mask(rule.refine(probability, image), point)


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
