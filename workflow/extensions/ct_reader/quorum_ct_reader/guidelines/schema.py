"""The content of a guideline's YAML file."""

from typing import Literal, TypeAlias

from pydantic import ConfigDict, Field, NonNegativeInt

from quorum.core.citations import Cited, Text
from quorum.core.settings import Settings

SizeRange: TypeAlias = tuple[float, float]
"""From the first size, and below the second [mm]."""

Course: TypeAlias = Literal["new", "growing", "slowly growing", "stable"]
"""How a nodule changed since earlier scans."""


class GuidelineConditions(Settings):
    """What a nodule must be like for a rule to apply. An empty condition always holds."""

    # The last range of sizes is open.
    model_config = ConfigDict(allow_inf_nan=True)

    texture: Literal["solid", "part-solid", "ground glass"] | None = None
    """Its texture."""
    course: Course | None = None
    """How it changed since earlier scans."""
    earlier_answer: Text | None = None
    """For a stable nodule, the answer at the scan before."""
    min_stable_days: NonNegativeInt | None = None
    """For a stable nodule, how long ago it got that answer, at least."""
    is_single: bool | None = None
    """Whether it is the scan's only nodule."""
    diameter_mm: SizeRange | None = None
    """Mean of its long and short axis [mm]."""
    solid_part_mm: SizeRange | None = None
    """Size of its solid part, as the guideline measures it [mm]."""
    solid_growth_mm: SizeRange | None = None
    """Growth of its solid part since the previous scan [mm]."""


class GuidelineRule(Settings):
    """One line of a guideline's table."""

    when: GuidelineConditions
    """The nodules that it applies to."""
    answer: Text
    """The category or recommendation."""
    advice: Text | None = None
    """The follow-up that belongs to a category."""


class Guideline(Cited):
    """A file with a guideline for the management of lung nodules."""

    topic: Literal["guideline"]
    """The kind of file."""
    name: Text
    """The guideline's name."""
    version: Text
    """Its version."""
    applies_to: Text
    """The patients and scans that it is meant for."""
    unknown: tuple[Text, ...]
    """What its rules need, but one scan can't tell."""
    rows: tuple[GuidelineRule, ...] = Field(min_length=1)
    """The rules. The first that fits counts."""
