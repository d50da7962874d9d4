"""The Lung-RADS category of a nodule, from its size, its texture and its earlier scans.

The published table doesn't cover every course. So each row that may apply is looked up, and the
highest category counts. With the same texture and earlier scans, a larger nodule never ranks lower.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from quorum_ct_reader.follow_up.growth import GROWTH_MM
from quorum_ct_reader.guidelines.recommendations import (
    Facts,
    Recommendation,
    find_rule,
    for_possible_textures,
    look_up,
)

OPEN_CASE = "The table leaves this course open, so the higher category is given"
"""Ends the rule of such a category."""

_YEAR_DAYS = 366
# ASSUME: a solid nodule has turned solid if its solid part grew to 4 mm or more, from less than
# half of the diameter. Smaller solid parts come and go with partial volume (choice).
_MIN_TURNED_SOLID_MM = 4.0
_MAX_SUBSOLID_RATIO = 0.5


@dataclass(frozen=True)
class IntervalChange:
    """What happened to a nodule between two scans."""

    days: int | None
    """None if a date is unknown. Then any increase counts as growth, and no time as stable."""
    diameter_change_mm: float = 0.0
    solid_diameter_change_mm: float = 0.0
    is_new: bool = False
    """Whether the first of the scans shows no nodule there. Only a first interval can be new."""


def lung_rads_category(
    *,
    diameter_mm: float,
    solid_diameter_mm: float,
    texture: str | None,
    history: Sequence[IntervalChange] = (),
) -> Recommendation:
    """Return a nodule's category by Lung-RADS v2022, which compares sizes to 0.1 mm.

    Args:
        diameter_mm: The mean of the nodule's long and short axis.
        solid_diameter_mm: The same of its solid part.
        texture: `solid`, `part-solid` or `ground glass`. Without one, the nodule gets every
            category that some texture would give it.
        history: The intervals between the scans that lead up to this one, the oldest first.
    """

    def category_as(texture: str) -> Recommendation:
        nodule = Facts(texture, round(diameter_mm, 1), round(solid_diameter_mm, 1))
        return _assess(nodule, history).category

    return for_possible_textures(texture, category_as)


class _Assessment(NamedTuple):
    category: Recommendation
    days_in_category: int = 0


class _Case(NamedTuple):
    """One way to look a nodule up. It is open if the table doesn't say that it applies."""

    facts: Facts
    is_open: bool = False


class _Increase(NamedTuple):
    days: int
    mm: float


def _assess(nodule: Facts, history: Sequence[IntervalChange]) -> _Assessment:
    """Return a nodule's category at the end of its history, by recursion over the scans."""
    if not history:
        return _Assessment(look_up("lung_rads", nodule))
    *earlier_history, latest = history
    if latest.is_new:
        return _Assessment(look_up("lung_rads", replace(nodule, course="new")))

    before = replace(
        nodule,
        diameter_mm=max(round(nodule.diameter_mm - latest.diameter_change_mm, 1), 0),
        solid_part_mm=max(round(nodule.solid_part_mm - latest.solid_diameter_change_mm, 1), 0),
    )
    earlier = _assess(before, earlier_history)
    stable_days = earlier.days_in_category + (latest.days or 0)
    stable = replace(
        nodule, course="stable", earlier_answer=earlier.category.answer, stable_days=stable_days
    )
    changed = list(_cases_of_change(nodule, before, history))
    has_surely_changed = any(not case.is_open for case in changed)
    # A nodule that has changed never ranks lower than if it hadn't.
    cases = [*changed, _Case(stable, is_open=has_surely_changed)]
    highest = max(cases, key=lambda case: (_answer(case.facts), not case.is_open))

    category = look_up("lung_rads", highest.facts)
    if highest.is_open:
        category = replace(category, rule=f"{category.rule}. {OPEN_CASE}")
    has_kept_category = not changed and category.answer == earlier.category.answer
    return _Assessment(category, stable_days if has_kept_category else 0)


def _cases_of_change(
    nodule: Facts, before: Facts, history: Sequence[IntervalChange]
) -> Iterator[_Case]:
    """Yield each way in which a nodule isn't stable. `before` has its size at the previous scan."""
    whole = [_Increase(interval.days or 0, interval.diameter_change_mm) for interval in history]
    solid = [
        _Increase(interval.days or 0, interval.solid_diameter_change_mm) for interval in history
    ]

    if nodule.texture == "part-solid":
        yield from _cases_of_growth(nodule, solid)
        # ASSUME: a new solid part of up to 1.5 mm is a voxel or two of noise (choice).
        if before.solid_part_mm == 0 and nodule.solid_part_mm > GROWTH_MM:
            yield _Case(replace(nodule, course="growing"))
        # No row is about its ground glass. If that grows, the size decides.
        if _cases_of_growth(nodule, whole):
            yield _Case(nodule)
    else:
        yield from _cases_of_growth(nodule, whole)

    # No row is about turning solid. It counts like the growth of a solid part.
    if nodule.texture == "solid" and nodule.solid_part_mm >= _MIN_TURNED_SOLID_MM:
        was_subsolid = before.solid_part_mm < _MAX_SUBSOLID_RATIO * before.diameter_mm
        as_it_was = replace(nodule, texture="part-solid") if was_subsolid else nodule
        for case in _cases_of_growth(as_it_was, solid):
            yield _Case(case.facts, is_open=True)

    # Reaching the next size reclassifies, even without growth. Slow ground glass may also stay 2.
    if _answer(nodule) > _answer(before):
        yield _Case(nodule, is_open=nodule.texture == "ground glass")


def _cases_of_growth(nodule: Facts, increases: Sequence[_Increase]) -> list[_Case]:
    """Return the nodule as growing or as slowly growing; nothing if this size of it is stable."""
    if not _is_above(increases[-1].mm, 0):
        return []
    if _has_grown_within_a_year(increases):
        # If an earlier scan showed the growth, a small increase since then may count as stable.
        was_known = _has_grown_within_a_year(increases[:-1])
        is_open = was_known and not _has_grown_within_a_year(increases[-1:])
        return [_Case(replace(nodule, course="growing"), is_open)]
    if _has_grown_slowly(increases):
        is_open = nodule.texture != "ground glass"
        return [_Case(replace(nodule, course="slowly growing"), is_open)]
    return []


def _has_grown_within_a_year(increases: Sequence[_Increase]) -> bool:
    """Return whether a size is over `GROWTH_MM` larger than at some time in the last 12 months."""
    total_mm = 0.0
    days_left = _YEAR_DAYS
    for days, mm in reversed(increases):
        if days > days_left:
            # ASSUME: between two scans, a nodule's diameter increases evenly (choice).
            return _is_above(total_mm + mm * days_left / days, GROWTH_MM)
        total_mm += mm
        days_left -= days
        if _is_above(total_mm, GROWTH_MM):
            return True
    return False


def _has_grown_slowly(increases: Sequence[_Increase]) -> bool:
    """Return whether a size is over `GROWTH_MM` larger than at an earlier scan, however long ago.

    Growth that a later scan showed to have stopped doesn't count again.
    """
    above_smallest_mm = 0.0
    for _, mm in increases:
        has_stopped = _is_above(above_smallest_mm, GROWTH_MM) and not _is_above(mm, 0)
        above_smallest_mm = 0.0 if has_stopped else max(above_smallest_mm + mm, 0)
    return _is_above(above_smallest_mm, GROWTH_MM)


def _is_above(length_mm: float, limit_mm: float) -> bool:
    return round(length_mm, 1) > limit_mm


def _answer(nodule: Facts) -> str:
    """Return a category's name. The names sort from the lowest to the highest."""
    return find_rule("lung_rads", nodule).answer
