"""Apply published guidelines for lung nodules, which are the YAML files here, to findings."""

import functools
import math
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from quorum.chest.rating_scales import TEXTURES
from quorum.core.errors import InputError
from quorum_ct_reader.guidelines.schema import (
    Course,
    Guideline,
    GuidelineConditions,
    GuidelineRule,
    SizeRange,
)

GUIDELINES = ("lung_rads", "fleischner")
"""The names of their files, and of their columns in the table of findings."""

_SIZE_LABELS = {
    "diameter_mm": "diameter",
    "solid_part_mm": "solid part",
    "solid_growth_mm": "growth of the solid part",
}
"""What the sizes in a rule's conditions are called."""


@dataclass(frozen=True)
class Recommendation:
    """What a guideline says about a nodule."""

    answer: str
    """The category or recommendation."""
    rule: str
    """The guideline's name, the conditions that led to the answer, and its advice."""


@dataclass(frozen=True)
class Facts:
    """A nodule as one guideline measures and rounds it. See `GuidelineConditions`."""

    texture: str
    diameter_mm: float
    solid_part_mm: float
    solid_growth_mm: float = 0
    is_single: bool = True
    course: Course | None = None
    earlier_answer: str | None = None
    stable_days: int = 0

    def meet(self, when: GuidelineConditions) -> bool:
        """Return whether they meet all of a rule's conditions."""
        return (
            when.texture in (None, self.texture)
            and when.course in (None, self.course)
            and when.earlier_answer in (None, self.earlier_answer)
            and self.stable_days >= (when.min_stable_days or 0)
            and when.is_single in (None, self.is_single)
            and _is_within(self.diameter_mm, when.diameter_mm)
            and _is_within(self.solid_part_mm, when.solid_part_mm)
            and _is_within(self.solid_growth_mm, when.solid_growth_mm)
        )


@functools.cache
def read_guidelines() -> dict[str, Guideline]:
    """Return all `GUIDELINES` by name."""
    return {name: Guideline.read(Path(__file__).with_name(f"{name}.yaml")) for name in GUIDELINES}


def look_up(guideline_name: str, nodule: Facts) -> Recommendation:
    """Return the answer of `find_rule`, with the rule in words."""
    rule = find_rule(guideline_name, nodule)
    return Recommendation(rule.answer, _describe_rule(read_guidelines()[guideline_name], rule))


def find_rule(guideline_name: str, nodule: Facts) -> GuidelineRule:
    """Return the first row of a guideline that fits a nodule.

    Raises:
        InputError: If none fits.
    """
    guideline = read_guidelines()[guideline_name]
    for rule in guideline.rows:
        if nodule.meet(rule.when):
            return rule
    raise InputError(
        f"Quorum's copy of the guideline {guideline.name} {guideline.version} has no rule for this "
        f"nodule, so it can't recommend a follow-up: {vars(nodule)}",
        "a rule for every kind of nodule",
        f"add a row for such nodules to quorum_ct_reader/guidelines/{guideline_name}.yaml; "
        "if you haven't edited that file, report this as a bug",
    )


def for_possible_textures(
    texture: str | None, recommend: Callable[[str], Recommendation]
) -> Recommendation:
    """Return the recommendation for a texture; if it is unknown, those for all, joined by `or`."""
    textures = [texture] if texture else TEXTURES.names
    rules_by_answer: dict[str, str] = {}
    for recommendation in map(recommend, textures):
        rules_by_answer.setdefault(recommendation.answer, recommendation.rule)
    answers = sorted(rules_by_answer)
    rules = [rules_by_answer[answer] for answer in answers]
    return Recommendation(answer=" or ".join(answers), rule="; or ".join(rules))


def _is_within(size_mm: float, sizes: SizeRange | None) -> bool:
    return sizes is None or sizes[0] <= size_mm < sizes[1]


def _describe_rule(guideline: Guideline, rule: GuidelineRule) -> str:
    conditions: list[str] = []
    if rule.when.texture is not None:
        conditions.append(rule.when.texture)
    if rule.when.course is not None:
        conditions.append(rule.when.course)
    if rule.when.earlier_answer is not None:
        duration = f" for {days} days or more" if (days := rule.when.min_stable_days) else ""
        conditions.append(f"in category {rule.when.earlier_answer}{duration}")
    if rule.when.is_single is not None:
        conditions.append("the only nodule" if rule.when.is_single else "one of several nodules")
    for name, label in _SIZE_LABELS.items():
        if sizes := getattr(rule.when, name):
            conditions.append(f"{label} {_describe_range(sizes)}")
    advice = f"; then {rule.advice}" if rule.advice else ""
    return f"{guideline.name} {guideline.version}: {', '.join(conditions)}{advice}"


def _describe_range(sizes: SizeRange) -> str:
    from_mm, below_mm = sizes
    if from_mm == 0:
        return f"below {below_mm:g} mm"
    if below_mm == math.inf:
        return f"from {from_mm:g} mm"
    return f"from {from_mm:g} mm to below {below_mm:g} mm"
