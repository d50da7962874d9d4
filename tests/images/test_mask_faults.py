"""The faults that masks show without a model, and the anatomy that only looks like them."""

import numpy as np
import pytest
from shard_factory import ball

from quorum.images.legend import Legend, Structure
from quorum.images.mask import Mask
from quorum.images.mask_faults import DrawnCase, describe_faults, find_faults, measure_case

SHAPE = (40, 40, 40)
ORGAN = ball(SHAPE, (20, 20, 20), 10) > 0
NOTHING = np.zeros(SHAPE, bool)
LABEL_MAP = Legend(structures=(Structure("head", (1,)), Structure("tail", (2,))))
LESIONS = Legend(structures=(Structure("roi", is_lesion=True),))


def case(name, category="", ignored=None, **masks):
    """Return a case. Each structure has one array, or one for each reader."""
    by_structure = {
        structure: {
            f"reader {number}": Mask.of(array)
            for number, array in enumerate(np.reshape(arrays, (-1, *SHAPE)), start=1)
        }
        for structure, arrays in masks.items()
    }
    return DrawnCase(name, category, by_structure, (1, 1, 1), ignored)


def faults_of(cases, legend=LESIONS):
    faults = find_faults([measure_case(each, legend) for each in cases])
    return describe_faults(faults, names_readers=True)


def without_slices(mask, start, count, axis=0):
    mask = mask.copy()
    np.moveaxis(mask, axis, 0)[start : start + count] = False
    return mask


@pytest.mark.parametrize("axis", range(3))
@pytest.mark.parametrize("count", [2, 3, 6])
def test_skipped_slices_are_found_along_any_axis(axis, count):
    faults = faults_of([case("a", roi=without_slices(ORGAN, 18, count, axis))])
    assert faults == {"a": f"{count} slices are empty in the middle of the mask (reader 1)"}


def test_slices_are_found_that_only_one_of_two_lesions_lacks():
    first, second = (ball(SHAPE, (20, 20, x), 7) > 0 for x in (9, 30))
    assert faults_of([case("a", roi=first | without_slices(second, 19, 3))])


def test_slices_are_found_between_two_structures_that_should_meet():
    head, tail = without_slices(ORGAN, 19, 21), without_slices(ORGAN, 0, 22)
    assert "3 slices" in faults_of([case("a", head=head, tail=tail)], LABEL_MAP)["a"]


def test_two_lesions_above_each_other_skip_no_slices():
    lesions = (ball(SHAPE, (10, 20, 20), 8) | ball(SHAPE, (29, 20, 20), 8)) > 0
    assert not faults_of([case("a", roi=lesions)])


def test_slices_of_another_structure_are_not_empty():
    head = without_slices(ORGAN, 19, 3)
    assert not faults_of([case("a", head=head, tail=ORGAN & ~head)], LABEL_MAP)


def test_gaps_that_most_cases_have_are_anatomy_like_those_between_vertebrae():
    assert not faults_of([case(str(k), roi=without_slices(ORGAN, 19, 3)) for k in range(6)])


def test_slices_that_the_user_marked_as_unlabelled_are_no_fault():
    mask = without_slices(ORGAN, 19, 3)
    cases = [case("a", roi=mask, ignored=~without_slices(~NOTHING, 19, 3))]
    assert not faults_of(cases, Legend(ignored=(255,)))
    assert faults_of(cases, Legend()), "without that label, Quorum has ignored them by itself"


def test_an_empty_mask_is_a_fault_only_in_a_class_whose_cases_have_one():
    cases = [case(f"n{k}", "normal", roi=NOTHING) for k in range(15)]
    cases += [case(f"b{k}", "benign", roi=ORGAN if k else NOTHING) for k in range(10)]
    assert faults_of(cases) == {
        "b0": "the mask is empty, unlike in 9 of the 10 cases of the class benign (reader 1)"
    }


@pytest.mark.parametrize(("num_empty", "num_faults"), [(1, 1), (2, 2), (5, 0)])
def test_unless_a_class_explains_them_many_empty_masks_are_healthy_cases(num_empty, num_faults):
    masks = [NOTHING] * num_empty + [ORGAN] * (40 - num_empty)
    cases = [case(str(k), ("female", "male")[k % 2], roi=mask) for k, mask in enumerate(masks)]
    assert len(faults_of(cases)) == num_faults


def test_among_few_cases_one_without_any_mask_is_a_fault_but_not_one_without_an_organ():
    cases = [case(str(k), head=ORGAN, tail=~ORGAN) for k in range(8)]
    assert list(faults_of([*cases, case("a", head=NOTHING, tail=NOTHING)], LABEL_MAP)) == ["a"]
    assert not faults_of([*cases, case("a", head=ORGAN, tail=NOTHING)], LABEL_MAP)


@pytest.mark.parametrize(
    ("mark", "evidence"),
    [
        (ball(SHAPE, (4, 4, 4), 3) > 0, "overlaps no other reader's"),
        (ball(SHAPE, (20, 20, 20), 4) > 0, "has a Dice of at most 0.12"),
        (NOTHING, "is empty, but no other reader's is"),
    ],
)
def test_only_the_reader_who_is_far_from_all_others_is_named(mark, evidence):
    (phrase,) = faults_of([case("a", roi=[ORGAN, mark, ORGAN])]).values()
    assert evidence in phrase
    assert phrase.endswith("(reader 2)")


def test_a_readers_repeat_is_no_other_reader():
    stray = ball(SHAPE, (4, 4, 4), 3) > 0
    legend = Legend(repeats={"reader 1": ("ann", "1"), "reader 2": ("ann", "2")})
    faults = faults_of([case("a", roi=[stray, stray, ORGAN, ORGAN])], legend)
    assert faults["a"].endswith("(reader 1, reader 2)")


def test_a_misplaced_lesion_is_found_beside_a_larger_one_but_a_further_lesion_is_no_fault():
    right, wrong = (ORGAN | (ball(SHAPE, (4, 4, x), 3) > 0) for x in (4, 30))
    assert faults_of([case("a", roi=[right, right, wrong])])["a"].endswith("(reader 3)")
    assert not faults_of([case("a", roi=[right, right, right | wrong])])


def test_among_many_disputed_lesions_none_counts_as_misplaced():
    first, second, third = (ball(SHAPE, (4, 4, x), 3) > 0 for x in (4, 17, 30))
    assert not faults_of([case("a", roi=[ORGAN | first | third, ORGAN | first, ORGAN | second])])
