"""The kind of a reader's disagreement, on marks whose difference is known."""

import numpy as np
import pytest
from shard_factory import ball

from quorum.agreement.disagreement import compare_marks
from quorum.images.mask import Mask
from quorum.results.report.mark_pictures import slices_through_all

SHAPE = (40, 40, 40)
NODULE = ball(SHAPE, (15, 15, 15), 6) > 0
LOWER_HALF = NODULE & (np.arange(40) < 15)[:, None, None]


@pytest.mark.parametrize(
    ("mark", "kind", "evidence"),
    [
        (np.roll(NODULE, 14, 2), "other_place", "14 mm from the others, and overlaps none"),
        (np.roll(NODULE, 14, 0), "other_place", "14 mm from the others, and overlaps none"),
        (np.roll(NODULE, 6, 1), "other_place", "6 mm from the others"),
        (ball(SHAPE, (15, 15, 15), 12) > 0, "larger", "times the others' volume"),
        (ball(SHAPE, (15, 15, 15), 3) > 0, "smaller", "% of the others' volume"),
        (LOWER_HALF, "other_slices", "leaves out 7 mm of slices"),
        (np.roll(NODULE, 1, 2), "other_outline", "the same volume"),
    ],
)
def test_the_kind_is_named(mark, kind, evidence):
    *others, found = compare_marks([*map(Mask.of, [NODULE, NODULE, NODULE, mark])], (1, 1, 1))
    assert found.kind == kind
    assert evidence in found.detail
    assert found.dice == pytest.approx(Mask.of(mark).dice(Mask.of(NODULE)))
    assert [each.dice for each in others] == [1, 1, 1]


def test_two_rings_around_one_cavity_are_in_the_same_place():
    inner, outer = (
        Mask.of(ball(SHAPE, (20, 20, 20), radius) > ball(SHAPE, (20, 20, 20), radius - 2))
        for radius in (10, 12)
    )
    assert compare_marks([inner, inner, inner, outer], (1, 1, 1))[-1].kind == "larger"


def test_three_marks_that_miss_each_other_are_all_in_other_places_and_all_in_view():
    marks = [Mask.of(ball(SHAPE, (center,) * 3, 3) > 0) for center in (5, 20, 35)]
    assert {each.kind for each in compare_marks(marks, (1, 1, 1))} == {"other_place"}
    positions = slices_through_all(marks)
    for mark in marks:
        assert any(mark.to_array().take(at, axis).any() for axis, at in enumerate(positions))
