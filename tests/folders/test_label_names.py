"""Which names mean the same label."""

import pytest

from quorum.names.labels import match_names


@pytest.mark.parametrize(
    "name",
    ["Left Kidney", "KIDNEY-LEFT", "Kidney (left)", "Kidney - Left", "LeftKidney", "Kidney_L"],
)
def test_case_separators_and_word_order_are_ignored(name):
    assert match_names([name], ["kidney_right", "kidney_left", "kidney"]) == {name: "kidney_left"}


@pytest.mark.parametrize(
    ("name", "other"),
    [("HER2+", "HER2-"), ("ER+/PR-", "ER-/PR+"), ("3 + 4", "4 + 3"), ("<5", ">5"), ("-1", "1")],
)
def test_signs_and_the_order_of_numbers_count(name, other):
    assert match_names([name], [other]) == {}


def test_word_order_counts_where_it_tells_two_labels_apart():
    known = ["cyst_in_tumour", "tumour_in_cyst"]
    assert match_names(["Tumour in cyst"], known) == {"Tumour in cyst": "tumour_in_cyst"}
