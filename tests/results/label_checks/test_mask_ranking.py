"""Faults that are planted in synthetic masks come first, with their causes."""

from dataclasses import replace
from types import SimpleNamespace

import numpy as np
import pytest
from scipy import ndimage

from quorum.images.instances import PredictedObject
from quorum.images.legend import Legend
from quorum.images.mask import Mask
from quorum.results.label_checks.classes import judge_classes
from quorum.results.label_checks.comparison import MasksBesideModel
from quorum.results.label_checks.mask_check import MaskCheck
from quorum.results.label_checks.mask_ranking import judge_masks
from quorum.results.label_checks.widths import compare_widths

NAMES = ("right", "left")
NUM_CASES = 24
SHAPE = (16, 40, 48)


def anatomy(case, *, is_2d=False):
    """Return the labels of two boxes of other sizes, whose places vary from case to case."""
    dy, dx = divmod(case, 5)
    labels = np.zeros(SHAPE, np.uint8)
    labels[2:14, 4 + dy : 16 + dy, 4 + dx : 12 + dx] = 1
    labels[3:13, 8 + dx : 18 + dx, 30 + dy : 42 + dy] = 2
    return labels[8:9] if is_2d else labels


def beside(index, drawn, predicted, **changes):
    masks = [Mask.of(predicted == value) for value in (1, 2)]
    components, count = ndimage.label(predicted == 1)
    case = MasksBesideModel(
        index=index,
        reader=0,
        names=NAMES,
        drawn=[Mask.of(drawn == value) for value in (1, 2)],
        predicted=masks,
        objects=[PredictedObject(Mask.of(components == k + 1), "right", 1) for k in range(count)],
        confidences=np.full(2, 0.9),
        is_labelled=np.ones(2, bool),
        is_sparse=False,
        steps=np.diag([2.0, 1.5, 3])[::-1],
        unit="mm",
        image=(predicted > 0)[None].astype(np.float32),
    )
    return MaskCheck.of(replace(case, **changes), is_held_out=False)


def judged(*spoiled, is_2d=False):
    """Return the suspicions of some checks, which replace the first of a clean study's."""
    truths = [anatomy(case, is_2d=is_2d) for case in range(NUM_CASES)]
    checks = [beside(case, truth, truth) for case, truth in enumerate(truths)]
    suspicions = judge_masks([*spoiled, *checks[len(spoiled) :]], NAMES, 2 if is_2d else 3)
    assert not any(each.stands_out for each in suspicions[len(spoiled) :])
    return suspicions[: len(spoiled)]


def swap(labels):
    return np.choose(labels, [0, 2, 1])


def skip_slices(labels):
    return labels * ~np.isin(np.arange(len(labels)), range(6, 10))[:, None, None]


@pytest.mark.parametrize(
    ("spoil", "cause", "evidence"),
    [
        (swap, "swapped", "right and left"),
        (lambda labels: np.roll(labels, 4, 2), "shifted", "8 mm (left)"),
        (lambda labels: np.roll(labels, -4, 1), "shifted", "6 mm (anterior)"),
        (lambda labels: labels[..., ::-1], "mirrored", "right-left"),
        (lambda labels: labels[:, ::-1, ::-1], "mirrored", "anterior-posterior and right-left"),
        (lambda labels: labels * (labels != 2), "missing", "left"),
        (skip_slices, "skipped_slices", "12 mm"),
    ],
)
def test_a_fault_in_a_volume_is_named(spoil, cause, evidence):
    (suspicion,) = judged(beside(0, spoil(anatomy(0)), anatomy(0)))
    assert suspicion.cause == cause
    assert evidence in suspicion.detail


def test_a_shift_in_a_2d_image_is_given_in_its_pixels():
    truth = anatomy(0, is_2d=True)
    shifted = beside(0, np.roll(truth, 6, 1), truth, steps=3 * np.eye(3)[::-1], unit="pixel")
    (suspicion,) = judged(shifted, is_2d=True)
    assert "18 pixels (down)" in suspicion.detail


def test_a_second_lesion_is_missing_only_if_the_model_is_sure_of_it():
    predicted = anatomy(0)
    predicted[2:14, 26:38, 4:12] = 1
    doubtful = beside(1, anatomy(0), predicted, confidences=np.array([0.6, 0.9]))
    sure, unsure = judged(beside(0, anatomy(0), predicted), doubtful)
    assert (sure.cause, sure.structure) == ("missing", "right")
    assert unsure.cause is None


def test_a_structure_that_the_reader_did_not_look_for_is_not_missing():
    drawn = anatomy(0) * (anatomy(0) != 2)
    (suspicion,) = judged(beside(0, drawn, anatomy(0), is_labelled=np.array([True, False])))
    assert not suspicion.stands_out


def test_swapped_sides_are_found_even_if_the_model_has_learned_them():
    (suspicion,) = judged(beside(0, swap(anatomy(0)), swap(anatomy(0))))
    assert (suspicion.cause, suspicion.fit) == ("swapped", 1)


def test_exchanged_masks_name_each_other_and_a_copy_names_its_source():
    first, second = np.zeros((2, *SHAPE), np.uint8)
    first[:, 20:38, 2:8], second[4:9, 22:26, 10:46] = 1, 1
    last = anatomy(NUM_CASES - 1)
    suspicions = judged(
        beside(0, second, first), beside(1, first, second), beside(2, last, first[:, ::-1])
    )
    assert [each.cause for each in suspicions] == ["other_case"] * 3
    assert [each.other_index for each in suspicions[:2]] == [1, 0]
    assert suspicions[2].other_index == NUM_CASES - 1


def test_a_misfit_that_no_repair_explains_stands_out_without_a_cause():
    eroded = anatomy(0) * ndimage.binary_erosion(anatomy(0), iterations=2)
    (suspicion,) = judged(beside(0, eroded, anatomy(0)))
    assert suspicion.stands_out
    assert suspicion.cause is None


def test_a_model_that_has_learned_nothing_accuses_nobody():
    noise = np.random.default_rng(0).integers(0, 3, (NUM_CASES, *SHAPE))
    checks = [beside(case, anatomy(case), noise[case], objects=[], image=None) for case in range(8)]
    assert not any(each.stands_out for each in judge_masks(checks, NAMES, 3))


@pytest.mark.parametrize(
    ("factors", "expected"),
    [((1, 1.3), {"b": 0.3}), ((1, 1, 0.7), {"c": -0.3}), ((1, 1.03, 1), {})],
)
def test_only_the_reader_and_the_site_that_draw_otherwise_stand_out(factors, expected):
    rng = np.random.default_rng(0)
    clean = beside(0, anatomy(0), anatomy(0))
    readers = np.arange(90) % len(factors)
    sizes = np.take(factors, readers) * rng.lognormal(0, 0.08, len(readers))
    checks = [
        replace(clean, index=index, reader=reader, drawn_vox=clean.drawn_vox * sizes[index])
        for index, reader in enumerate(readers)
    ]
    patients = np.arange(len(readers)).astype(str)
    samples = SimpleNamespace(patient_id=patients, legend=Legend(readers=tuple("abc")))
    rows = compare_widths(
        checks, samples, dict(zip(patients, np.take(list("abc"), readers), strict=True))
    )
    for kind in ("reader", "site"):
        of_kind = [row for row in rows if row["kind"] == kind]
        found = {row["name"]: row["size_difference"] for row in of_kind if row["stands_out"]}
        assert len(of_kind) == len(factors)
        assert found == pytest.approx(expected, abs=0.07)


def test_a_wrong_class_comes_first_and_a_class_that_was_not_learned_accuses_nobody():
    given = np.repeat([0, 1, 2], 8)
    probabilities = np.array([[0.9, 0.09, 0.01], [0.09, 0.9, 0.01], [0.5, 0.49, 0.01]])[given]
    probabilities[3] = 0.01, 0.98, 0.01
    held_out = dict.fromkeys(range(len(given)), True)
    suspicions = judge_classes(probabilities, np.eye(3, dtype=bool)[given], "abc", held_out)
    (suspect,) = (each for each in suspicions if each.stands_out)
    assert (suspect.index, suspect.cause) == (3, "other_class")
