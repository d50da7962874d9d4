"""What the names of classes show."""

import pytest

from quorum.names.classes import find_disease, order_grades


@pytest.mark.parametrize(
    ("disease", "other"),
    [
        ("COVID", "NonCOVID"),
        ("CT_COVID", "CT_NonCOVID"),
        ("covid", "noncovid"),
        ("cancer", "healthy"),
        ("abnormal", "normal"),
        ("adenocarcinoma", "benign"),
        ("benign", "normal"),
        ("unhealthy", "healthy"),
        ("not normal", "normal"),
        ("cancer", "cancer-free"),
        ("AD", "CN"),
        ("glioma", "no_tumor"),
        ("nodule", "normal"),
        ("HER2+", "HER2-"),
        ("ER (+)", "ER (-)"),
        ("HER2-positive", "HER2-negative"),
        ("+", "-"),
        ("non-small cell carcinoma", "benign"),
        ("non-Hodgkin lymphoma", "healthy controls"),
        ("triple negative", "benign"),
        ("normal pressure hydrocephalus", "control"),
        ("high grade", "low grade"),
        ("low-grade glioma", "benign"),
    ],
)
def test_the_disease_is_recognised_in_either_order(disease, other):
    assert find_disease(disease, other) == find_disease(other, disease) == disease


@pytest.mark.parametrize(
    "classes",
    [
        ("left", "right"),
        ("cancer", "invasive cancer"),
        ("triple negative", "luminal"),
        ("no special type", "lobular"),
    ],
)
def test_names_that_show_no_disease_are_not_guessed_at(classes):
    assert find_disease(*classes) is None


@pytest.mark.parametrize(
    "grades",
    [
        ["6", "9", "10"],
        ["BI-RADS 3", "BI-RADS 4a", "BI-RADS 4b"],
        ["none", "Mild", "severe"],
        ["stage II", "stage III", "stage IV"],
    ],
)
def test_grades_are_put_in_their_order(grades):
    assert order_grades(grades[::-1]) == grades


@pytest.mark.parametrize("classes", [["group0", "group1", "group2"], ["normal", "mild", "cyst"]])
def test_other_classes_have_no_order(classes):
    assert order_grades(classes) is None
