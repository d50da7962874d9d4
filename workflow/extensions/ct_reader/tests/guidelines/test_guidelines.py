"""What Lung-RADS and the Fleischner Society say about a nodule."""

from itertools import pairwise

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from quorum_ct_reader.guidelines.fleischner import fleischner_advice
from quorum_ct_reader.guidelines.lung_rads import OPEN_CASE, IntervalChange, lung_rads_category


@pytest.mark.parametrize(
    ("texture", "diameter_mm", "solid_mm", "is_single", "category", "follow_up"),
    [
        ("solid", 5.4, 5, True, "2", "no routine follow-up"),
        # One guideline compares tenths of millimetres, the other whole ones.
        ("solid", 5.94, 5, True, "2", "CT at 6 to 12 months"),
        ("solid", 5.96, 5, True, "3", "CT at 6 to 12 months"),
        (None, 8.4, 8, True, "2 or 4A or 4B", "CT at 3 to 6 months; highly suspicious"),
        (None, 5, 5, True, "2", "no routine follow-up"),
        ("solid", 8.5, 8, True, "4A", "consider CT at 3 months"),
        ("solid", 15, 15, False, "4B", "CT at 3 to 6 months, but the most suspicious nodule"),
        ("solid", 31, 31, False, "4B", "none applies: a mass needs a diagnostic work-up"),
        ("part-solid", 12, 5, True, "3", "CT at 3 to 6 months; if it persists"),
        ("part-solid", 12, 5.5, True, "3", "CT at 3 to 6 months; highly suspicious"),
        ("part-solid", 12, 8.4, True, "4B", "CT at 3 to 6 months; highly suspicious"),
        ("part-solid", 12, 8.5, True, "4B", "PET/CT, biopsy or resection"),
        ("part-solid", 12, 5, False, "3", "CT at 3 to 6 months, then as for"),
        ("part-solid", 12, 7, False, "4A", "CT at 3 to 6 months, but the most suspicious"),
        ("part-solid", 12, 9, False, "4B", "CT at 3 to 6 months, but the most suspicious"),
        ("solid", 5.45, 5, True, "2", "no routine follow-up"),
        ("ground glass", 12, 0, True, "2", "CT at 6 to 12 months; if it persists"),
        ("ground glass", 31, 0, False, "3", "CT at 3 to 6 months"),
        ("ground glass", 5, 0, False, "2", "CT at 3 to 6 months; if stable"),
    ],
)
def test_lung_rads_and_fleischner_advise_as_published(
    texture, diameter_mm, solid_mm, is_single, category, follow_up
):
    lung_rads = lung_rads_category(
        diameter_mm=diameter_mm, solid_diameter_mm=solid_mm, texture=texture
    )
    fleischner = fleischner_advice(
        long_axis_mm=diameter_mm + 1,
        short_axis_mm=diameter_mm - 1,
        solid_long_axis_mm=solid_mm,
        texture=texture,
        is_single=is_single,
    )
    assert lung_rads.answer == category
    assert lung_rads.rule.startswith("Lung-RADS v2022: ")
    assert fleischner.answer.startswith(follow_up)


@pytest.mark.parametrize(("growth_mm", "advice"), [(1.4, "CT at 3 to 6"), (2, "PET/CT")])
def test_fleischner_advises_a_work_up_if_a_solid_part_grows(growth_mm, advice):
    fleischner = fleischner_advice(
        long_axis_mm=12,
        short_axis_mm=10,
        solid_long_axis_mm=5,
        texture="part-solid",
        is_single=True,
        solid_growth_mm=growth_mm,
    )
    assert fleischner.answer.startswith(advice)


# An interval's numbers are its days, the change of the diameter, and that of the solid part [mm].
NEW = [IntervalChange(365, is_new=True)]


@pytest.mark.parametrize(
    ("texture", "diameter_mm", "solid_mm", "history", "category"),
    [
        ("solid", 3.9, 3, NEW, "2"),
        ("solid", 4, 4, NEW, "3"),
        ("solid", 6, 6, NEW, "4A"),
        ("solid", 8, 8, NEW, "4B"),
        ("part-solid", 5, 2, NEW, "3"),
        ("part-solid", 9, 3, NEW, "4A"),
        ("part-solid", 9, 4, NEW, "4B"),
        ("ground glass", 29, 0, NEW, "2"),
        ("ground glass", 30, 0, NEW, "3"),
        # Growth is more than 1.5 mm within 12 months, also over several scans or without dates.
        ("solid", 7, 7, [IntervalChange(365, 1.6)], "4A"),
        ("solid", 8, 8, [IntervalChange(90, 1.6)], "4B"),
        ("solid", 7.9, 7, [IntervalChange(90, 1.5)], "3"),
        ("solid", 7, 7, [IntervalChange(None, 1.6)], "4A"),
        ("solid", 7, 7, [IntervalChange(180, 0.9), IntervalChange(180, 0.9)], "4A"),
        ("solid", 7.9, 7, [IntervalChange(1000, 1.8)], "4A"),
        ("part-solid", 12, 3.5, [IntervalChange(365, 0, 2)], "4A"),
        ("part-solid", 12, 5, [IntervalChange(365, 0, 2)], "4B"),
        ("part-solid", 12, 5, [IntervalChange(365, 2, 0)], "3"),
        ("ground glass", 35, 0, [IntervalChange(1000, 2)], "2"),
        # A stable nodule steps down one category at a time, and only after long enough.
        ("solid", 7, 7, [IntervalChange(185)], "2"),
        ("solid", 7, 7, [IntervalChange(100)], "3"),
        ("solid", 7, 7, [IntervalChange(None)], "3"),
        ("solid", 7, 7, [IntervalChange(100), IntervalChange(100)], "2"),
        ("solid", 10, 10, [IntervalChange(30)], "4A"),
        ("solid", 10, 10, [IntervalChange(365)], "3"),
        ("solid", 10, 10, [IntervalChange(95), IntervalChange(95)], "3"),
        ("solid", 10, 10, [IntervalChange(95), IntervalChange(185)], "2"),
        ("solid", 10, 10, [IntervalChange(95), IntervalChange(185), IntervalChange(365)], "2"),
        ("solid", 7, 7, [IntervalChange(180, 2), IntervalChange(95)], "3"),
        ("solid", 7, 7, [*NEW, IntervalChange(30)], "4A"),
        ("solid", 16, 16, [IntervalChange(365)], "4B"),
        ("ground glass", 35, 0, [IntervalChange(365)], "2"),
        # A solid part that is new, or grows slowly, is never stable.
        ("part-solid", 14, 3, [IntervalChange(730, 0, 3)], "4A"),
        ("part-solid", 14, 5.9, [IntervalChange(730, 0, 2.9)], "4B"),
        # It reaches the next size without growing.
        ("solid", 6.2, 6, [IntervalChange(365, 0.7)], "3"),
        (None, 7, 0, [IntervalChange(365, 2)], "2 or 3 or 4A"),
    ],
)
def test_lung_rads_follows_a_nodules_course(texture, diameter_mm, solid_mm, history, category):
    recommendation = lung_rads_category(
        diameter_mm=diameter_mm,
        solid_diameter_mm=solid_mm,
        texture=texture,
        history=history,
    )
    assert recommendation.answer == category


def category_after(texture, scans, *, was_new=False):
    """Return the category at the last scan. Each is (day, diameter, solid part)."""
    history = [
        IntervalChange(*(now - before for before, now in zip(earlier, later, strict=True)))
        for earlier, later in pairwise(scans)
    ]
    _, diameter_mm, solid_mm = scans[-1]
    return lung_rads_category(
        diameter_mm=diameter_mm,
        solid_diameter_mm=solid_mm,
        texture=texture,
        history=NEW + history if was_new else history,
    )


@pytest.mark.parametrize(
    ("texture", "scans", "category", "is_open"),
    [
        # Ground glass turns solid.
        ("part-solid", [(0, 10, 0), (365, 10, 9)], "4B", False),
        ("solid", [(0, 10, 0), (365, 10, 10)], "4B", True),
        ("solid", [(0, 7, 0), (2000, 7, 7)], "4B", True),
        ("solid", [(0, 10, 7), (365, 10, 10)], "4B", True),
        ("solid", [(0, 4, 0), (365, 4, 2)], "2", False),
        # Growth in steps.
        ("solid", [(0, 5, 5), (180, 7, 7), (360, 8.5, 8.5)], "4B", True),
        ("solid", [(0, 5, 5), (180, 6.5, 6.5), (360, 8, 8)], "4B", False),
        ("solid", [(0, 5, 5), (365, 7, 7), (730, 8.5, 8.5)], "4B", True),
        ("solid", [(0, 5, 5), (365, 6.5, 6.5), (730, 8, 8)], "4B", True),
        ("solid", [(0, 5, 4), (365, 7, 6)], "4A", False),
        ("solid", [(0, 5, 5), (365, 7, 7), (730, 7, 7), (1095, 7.1, 7.1)], "2", False),
        ("ground glass", [(0, 29, 0), (730, 31, 0)], "3", True),
    ],
)
def test_where_the_table_is_open_the_higher_category_is_given(texture, scans, category, is_open):
    recommendation = category_after(texture, scans)
    assert recommendation.answer == category
    assert (OPEN_CASE in recommendation.rule) == is_open


SIZES_MM = st.integers(30, 120).map(lambda tenths: tenths / 10) | st.integers(13, 33)
SOLID_RATIOS = st.sampled_from([0, 0.3, 0.6, 1])
LAST_DAY = 800


@settings(max_examples=100, deadline=None, derandomize=True)
@given(
    texture=st.sampled_from(["solid", "part-solid", "ground glass"]),
    earlier=st.lists(st.tuples(st.integers(0, LAST_DAY), SIZES_MM, SOLID_RATIOS), max_size=3),
    solid_ratio=SOLID_RATIOS,
    was_new=st.booleans(),
)
def test_a_larger_nodule_never_ranks_lower(texture, earlier, solid_ratio, was_new):
    scans = [(day, mm, round(ratio * mm, 1)) for day, mm, ratio in sorted(earlier)]
    categories = []
    for half_mm in range(6, 70):
        present = (LAST_DAY, half_mm / 2, round(solid_ratio * half_mm / 2, 1))
        categories.append(category_after(texture, [*scans, present], was_new=was_new).answer)
    assert categories == sorted(categories)
