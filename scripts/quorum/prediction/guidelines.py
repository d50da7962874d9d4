"""Apply published guidelines for lung nodules, which are data in config/published, to findings."""

import math
from dataclasses import dataclass

from quorum.config.published import (
    PUBLISHED,
    Guideline,
    GuidelineConditions,
    GuidelineRule,
    SizeRange,
)
from quorum.core.errors import InputError
from quorum.datasets.lidc.ratings import TEXTURES

GUIDELINES = ("lung_rads", "fleischner")
"""The names of their files, and of their columns in the table of findings."""

SIZE_LABELS = {
    "diameter_mm": "diameter",
    "whole_mm": "rounded diameter",
    "solid_diameter_mm": "solid part",
}
"""What the sizes in a rule's conditions are called."""


@dataclass(frozen=True)
class Recommendation:
    """What a guideline says about a nodule."""

    answer: str
    """The category or recommendation."""
    rule: str
    """The guideline's name, the conditions that led to the answer, and its advice."""


def read_guidelines() -> dict[str, Guideline]:
    """Return all `GUIDELINES` by name."""
    return {name: Guideline.read(PUBLISHED / f"{name}.yaml") for name in GUIDELINES}


def apply_guideline(
    guideline: Guideline,
    *,
    diameter_mm: float,
    solid_diameter_mm: float,
    texture: str | None,
    is_single: bool,
) -> Recommendation:
    """Return what a guideline says about a nodule.

    Args:
        guideline: From `read_guidelines`.
        diameter_mm: The mean of the nodule's long and short axis.
        solid_diameter_mm: The same of its solid part.
        texture: `solid`, `part-solid` or `ground glass`. Without one, the nodule gets every answer
            that some texture would give it.
        is_single: Whether it is the scan's only finding.

    Raises:
        InputError: If no rule fits.
    """
    textures = [texture] if texture else [name for _, name in TEXTURES]
    rules_by_answer: dict[str, str] = {}
    for name in textures:
        nodule = _Nodule(diameter_mm, solid_diameter_mm, name, is_single)
        rule = _first_matching_rule(guideline, nodule)
        rules_by_answer.setdefault(rule.answer, _describe_rule(guideline, rule))
    answers = sorted(rules_by_answer)
    rules = [rules_by_answer[answer] for answer in answers]
    return Recommendation(answer=" or ".join(answers), rule="; or ".join(rules))


@dataclass(frozen=True)
class _Nodule:
    diameter_mm: float
    solid_diameter_mm: float
    texture: str
    is_single: bool

    def meets(self, when: GuidelineConditions) -> bool:
        # Lung-RADS compares diameters with one decimal, the Fleischner Society whole millimetres
        # (Bankier 2017, doi 10.1148/radiol.2017162894).
        return (
            when.texture in (None, self.texture)
            and when.is_single in (None, self.is_single)
            and _is_within(round(self.diameter_mm, 1), when.diameter_mm)
            and _is_within(math.floor(self.diameter_mm + 0.5), when.whole_mm)
            and _is_within(round(self.solid_diameter_mm, 1), when.solid_diameter_mm)
        )


def _is_within(size_mm: float, sizes: SizeRange | None) -> bool:
    return sizes is None or sizes[0] <= size_mm < sizes[1]


def _first_matching_rule(guideline: Guideline, nodule: _Nodule) -> GuidelineRule:
    for rule in guideline.rows:
        if nodule.meets(rule.when):
            return rule
    raise InputError(
        f"{guideline.name} {guideline.version} has no rule for {vars(nodule)}",
        "rules for every nodule",
        "complete its file in config/published",
    )


def _describe_rule(guideline: Guideline, rule: GuidelineRule) -> str:
    conditions: list[str] = []
    if rule.when.texture is not None:
        conditions.append(rule.when.texture)
    if rule.when.is_single is not None:
        conditions.append("the only finding" if rule.when.is_single else "one of several findings")
    for name, label in SIZE_LABELS.items():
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
