"""A reader or a class is one, however it is spelled. What is disputed isn't learned."""

import unicodedata

import pytest
from labelled_folders import (
    LESION,
    ORGAN,
    SLICE,
    describe,
    follow_advice,
    photo,
    save,
    save_labelled,
    save_pairs,
)

from quorum.core.errors import InputError
from quorum.data.datasets.folder.samples import list_folder
from quorum.folders.door import state
from quorum.folders.purposes.training import ForTraining

PATTERNS = {"images": "images/{case}.png", "masks": "masks/{case}_{reader}.png"}


def save_readings(root, *cases):
    for number, readers in enumerate(cases):
        save(root / f"images/c{number}.png", photo(number))
        for reader in readers:
            save(root / f"masks/c{number}_{reader}.png", ORGAN[SLICE])


def test_a_readers_spellings_are_one_reader(tmp_path):
    save_readings(tmp_path, ["ann", "rater1"], ["ann", "Rater01"], ["ANN", "rater1"])
    assert describe(tmp_path, **PATTERNS).readers == ("ann", "rater1")


def test_two_spellings_in_one_case_are_refused(tmp_path):
    save_readings(tmp_path, ["rater1", "rater01"])
    with pytest.raises(InputError, match="may be one reader"):
        describe(tmp_path, **PATTERNS)


def test_a_class_is_one_in_any_unicode_form_and_with_leading_zeros(tmp_path):
    name = "b\u00f6sartig"
    cells = [name, name, unicodedata.normalize("NFD", name), "grade 1", "grade 1", "Grade 01"]
    save_labelled(tmp_path, {"class": cells})
    assert [case.category for case in describe(tmp_path).cases] == [name] * 3 + ["grade 1"] * 3


@pytest.mark.parametrize(
    "cells", [["malignant"] * 5 + ["malignent"], ["mass/effusion", "effusion/mass"]]
)
@pytest.mark.parametrize(("choice", "num_classes"), [(0, 1), (1, 2)])
def test_a_class_that_may_mean_another_is_asked_about(tmp_path, cells, choice, num_classes):
    save_labelled(tmp_path, {"class": cells})
    follow_advice(tmp_path, "a class of its own", choice)
    assert len({case.category for case in describe(tmp_path).cases}) == num_classes


def test_duplicates_with_conflicting_classes_are_left_out(tmp_path):
    save_labelled(tmp_path, {"class": "abbb"}, image=lambda number: photo(number % 2))
    samples = list_folder(state(tmp_path, ForTraining()))
    assert [sample.sample_id for sample in samples if sample.dropped] == ["c0", "c2"]


@pytest.mark.parametrize(("mask", "is_used"), [(ORGAN, True), (LESION, False)])
def test_duplicates_keep_their_masks_only_if_these_agree(tmp_path, mask, is_used):
    masks = [ORGAN[SLICE], ORGAN[SLICE], mask[SLICE]]
    save_pairs(tmp_path, masks, lambda number: photo(number % 2), ".png")
    (tmp_path / "labels.csv").write_text("case,class\nc0,a\nc1,a\nc2,b")
    known = [
        (each.category, not each.dropped) for each in list_folder(state(tmp_path, ForTraining()))
    ]
    assert known == [(None, is_used), ("a", True), (None, is_used)]
