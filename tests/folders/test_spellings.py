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

from quorum.cases.settings import FolderSettings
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


def masks_by_case(description):
    return {
        case.name: sorted(mask.path.rpartition("/")[2] for mask in case.masks)
        for case in description.cases
    }


@pytest.mark.parametrize("settings", [{}, {**PATTERNS, "masks": "masks/{case}.png"}])
def test_a_mask_finds_its_image_in_any_spelling(tmp_path, settings):
    mask_of = {"p1": "p1.png", "p2": "p2.png", "p3": "p3.png", "p4": "P4.png", "p5": "p005.png"}
    for number, (case, mask) in enumerate(mask_of.items()):
        save(tmp_path / f"images/{case}.png", photo(number))
        save(tmp_path / "masks" / mask, ORGAN[SLICE])
    found = masks_by_case(describe(tmp_path, **settings))
    assert found == {case: [mask] for case, mask in mask_of.items()}


def test_a_mask_that_may_spell_two_images_belongs_to_neither(tmp_path):
    for number, case in enumerate(["p1", "p2", "p02"]):
        save(tmp_path / f"images/{case}.png", photo(number))
    for mask in ("p1", "p2", "p002"):
        save(tmp_path / f"masks/{mask}.png", ORGAN[SLICE])
    settings = FolderSettings(images="images/{case}.png", masks="masks/{case}.png")
    found = state(tmp_path, ForTraining(), settings)
    assert masks_by_case(found) == {"p1": ["p1.png"], "p2": ["p2.png"]}


def test_readers_may_spell_a_case_differently_unless_one_has_both_spellings(tmp_path):
    for name in ("ann/p1", "bob/p1", "eve/P01", "ann/p2", "ann/p02", "bob/p2"):
        save(tmp_path / f"{name}.png", ORGAN[SLICE])
    found = describe(tmp_path, needs_images=False, masks="{reader}/{case}.png")
    assert masks_by_case(found) == {
        "p1": ["P01.png", "p1.png", "p1.png"],
        "p2": ["p2.png", "p2.png"],
        "p02": ["p02.png"],
    }
