"""A spreadsheet's cells mean what their writer meant, and its rows find their images."""

import numpy as np
import openpyxl
import pytest
from labelled_folders import (
    LABELS,
    ct,
    describe,
    follow_advice,
    photo,
    save,
    save_labelled,
    save_pairs,
)
from sample_steps import make_single_shard

from quorum.cases.settings import FolderSettings
from quorum.core.errors import InputError
from quorum.data.datasets.folder.study import study_defaults
from quorum.folders.description import describe_folder
from quorum.folders.file_table import to_csv
from quorum.folders.summary import final_rows, summarize, to_yaml
from quorum.learning.tasks.classification.labels import read_findings
from quorum.spreadsheets.cells import are_measurements

NAN = np.nan


def classes_in(description):
    return [case.category for case in description.cases]


def experiments_of(root):
    return study_defaults(root, FolderSettings(), None)["experiments"]


@pytest.mark.parametrize(
    ("cells", "settings", "expected"),
    [
        (["1.0", "0.0", "", "-1.0"], {}, [1, 0, NAN, NAN]),
        (["1", "0", "", "-1"], {"blank_cells": "negative"}, [1, 0, 0, NAN]),
        (["1", "0", "", "-1"], {"uncertain_cells": "positive"}, [1, 0, NAN, 1]),
        (["x", "", "", "n/a"], {}, [1, 0, 0, NAN]),
        (["1", "-1", "-1", ""], {}, [1, 0, 0, NAN]),
        (["Yes", "no", "?", "TRUE"], {}, [1, 0, NAN, 1]),
    ],
)
def test_what_the_cells_of_a_finding_mean(tmp_path, cells, settings, expected):
    save_labelled(tmp_path, {"Mass": cells, "Edema": ["1", "", "1", ""], "Sex": "0101"})
    description = describe(tmp_path, **settings)
    assert description.legend.findings == ("mass", "edema")
    np.testing.assert_equal([case.labels["mass"] for case in description.cases], expected)
    counts = f"{expected.count(1)} positive, {expected.count(0)} negative"
    assert f"finding mass: {counts}" in to_yaml(description)


def test_unknown_findings_reach_the_classifier_as_nan(tmp_path):
    data = tmp_path / "data"
    columns = {"Mass": ["1", "0", "-1", ""], "Edema": ["", "1", "0", "-1"], "AP/PA": ["AP"] * 4}
    save_labelled(data, columns)
    assert experiments_of(data) == ["classes"]
    assert [case.name for case in describe_folder(data).excluded] == ["c3"]
    labels = read_findings(make_single_shard(tmp_path / "out", kind="folder", root=data), "class")
    assert labels.classes == ["mass", "edema"]
    np.testing.assert_equal(labels.target, [[1, NAN], [0, 1], [NAN, 0]])


@pytest.mark.parametrize(
    ("cells", "expected"),
    [
        (["benign", "Benign ", "BENIGN.", "benign", "#N/A", "n/a", "?"], ["benign"] * 4),
        (["non covid", "Non-COVID", "non covid", "None"], [*["non covid"] * 3, "None"]),
        (["ER+", "ER-", "ER", "1-2", "12"], ["ER+", "ER-", "ER", "1-2", "12"]),
        (["1", "1.0", "0", "-1", ""], ["1", "1", "0"]),
        (["1", "-1", "1"], ["1", "0", "1"]),
        (["mass", "Mass|edema", "edema"], ["mass", "edema|mass", "edema"]),
    ],
)
def test_classes_that_were_typed_by_hand(tmp_path, cells, expected):
    save_labelled(tmp_path, {"Diagnosis": cells})
    description = describe_folder(tmp_path)
    assert classes_in(description) == expected
    assert len(description.excluded) == len(cells) - len(expected)
    (tmp_path / "files.csv").write_text(to_csv(final_rows(description)))
    (tmp_path / "labels.csv").unlink()
    assert classes_in(describe_folder(tmp_path)) == expected


def test_merges_are_said_and_a_typing_error_gets_the_line_that_mends_it(tmp_path):
    save_labelled(tmp_path, {"class": [*["malignant"] * 4, "Malignant", "malignent"]})
    follow_advice(tmp_path, "malignent is a class of its own")
    lines = summarize(describe(tmp_path))
    assert any("`Malignant` is malignant" in line for line in lines)
    assert set(classes_in(describe(tmp_path))) == {"malignant"}


def test_a_column_can_be_chosen_and_its_numbers_named(tmp_path):
    save_labelled(tmp_path, {"BI-RADS": "253", "age": ["50", "n/a", "61"]})
    assert "class_column" in to_yaml(describe(tmp_path))
    (tmp_path / "quorum.yaml").write_text(
        "class_column: BI-RADS\nrename_classes: {2: benign, 5: malignant, 3: null}"
    )
    description = describe_folder(tmp_path)
    assert classes_in(description) == ["benign", "malignant"]
    np.testing.assert_equal([case.labels["age"] for case in description.cases], [50, NAN])


@pytest.mark.parametrize("column", ["target", "class", "age"])
@pytest.mark.parametrize("others", [{}, {"sex": "fmffm"}])
def test_a_quantity_is_refused_before_anything_runs(tmp_path, column, others):
    save_labelled(tmp_path, {column: ["23", "67", "45", ">89", "51"], **others})
    for start in (describe_folder, experiments_of):
        with pytest.raises(InputError, match="regression"):
            start(tmp_path)


def test_grades_and_numbered_classes_are_no_quantities():
    for classes in (range(6, 11), range(14), [0, 0.5, 1, 2, 3], ["2", "3", "4a", "4b", "5"]):
        assert not are_measurements([str(name) for name in classes] * 3)
    for values in (range(20, 40), range(90), np.arange(20) / 7):
        assert are_measurements([str(value) for value in values] * 3)


@pytest.mark.parametrize(
    ("path", "patients"),
    [
        ("{patient}/{view}.png", ["1", "2", "3"]),
        ("Pat_00{patient}/{view}.png", ["1", "2", "3"]),
        ("scans/{patient}/visit{view}/front.png", ["P01", "P02", "P03"]),
        ("{patient}/{patient}{view}.png", ["ann", "bob", "eve"]),
        ("images/{patient}_view{view}.png", ["A-1", "A-11", "A-2"]),
    ],
)
def test_a_row_per_patient(tmp_path, path, patients):
    class_of = dict(zip(patients, ["ill", "well", "ill"], strict=True))
    for number, patient in enumerate(patients):
        for view in (1, 2, 3):
            save(tmp_path / path.format(patient=patient, view=view), photo(3 * number + view))
    rows = [f"{patient},{name},50" for patient, name in class_of.items()]
    (tmp_path / "labels.csv").write_text("\n".join(["Patient ID,Diagnosis,Age", *rows]))
    follow_advice(tmp_path, "which row")
    cases = describe(tmp_path).cases
    assert len(cases) == 9
    for patient, name in class_of.items():
        files = {str(tmp_path / path.format(patient=patient, view=view)) for view in (1, 2, 3)}
        theirs = {(case.patient, case.category) for case in cases if case.images[0] in files}
        assert theirs == {(patient, name)}
    assert experiments_of(tmp_path) == ["classes"]


def test_a_patient_whose_rows_disagree_has_no_class(tmp_path):
    for number in range(3):
        save(tmp_path / f"p{number}/front.png", photo(number))
    (tmp_path / "labels.csv").write_text("patient,class\np0,a\np1,b\np2,a\np2,b")
    description = describe_folder(tmp_path)
    assert classes_in(description) == ["a", "b"]
    assert "rows disagree" in to_yaml(description)


def test_folders_of_classes_stay_beside_a_table_of_ages(tmp_path):
    for number in range(4):
        save(tmp_path / f"{'aabb'[number]}/x{number}.png", photo(number))
    (tmp_path / "ages.csv").write_text("id,age\nx0,20\nx1,35\nx2,50\nx3,70")
    assert classes_in(describe(tmp_path)) == list("aabb")


def test_the_participants_of_bids(tmp_path):
    for number in range(4):
        subject, session = f"sub-0{number // 2}", f"ses-{number % 2}"
        for kind, suffix in (("anat", "T1w"), ("func", "bold")):
            name = f"{subject}/{session}/{kind}/{subject}_{session}_{suffix}.nii.gz"
            save(tmp_path / name, ct(number) + 1100)
    (tmp_path / "participants.tsv").write_text(
        "participant_id\tgroup\tage\nsub-00\tCN\tn/a\nsub-01\tAD\t70"
    )
    description = describe(tmp_path)
    assert classes_in(description) == ["CN", "CN", "AD", "AD"]
    assert [channel.name for channel in description.channels] == ["T1w"]


def test_a_workbook_with_notes_a_title_and_lost_zeros(tmp_path):
    workbook = openpyxl.Workbook()
    workbook.active.append(["Read by Ann"])
    sheet = workbook.create_sheet("labels")
    for row in (["Our study"], [], ["Image", "Class"], [7, 1], [8, 0], [9, "#N/A"]):
        sheet.append(row)
    workbook.save(tmp_path / "labels.xlsx")
    for number in (7, 8, 9):
        save(tmp_path / f"images/00{number}.png", photo(number))
    follow_advice(tmp_path, "which row")
    cases = describe_folder(tmp_path).cases
    assert {case.name: case.category for case in cases} == {"007": "1", "008": "0"}


def test_a_damaged_or_huge_workbook_only_warns(tmp_path, caplog):
    save_pairs(tmp_path, [LABELS])
    (tmp_path / "damaged.xlsx").write_bytes(b"PK")
    workbook = openpyxl.Workbook()
    workbook.active["XFD100000"] = 1
    workbook.save(tmp_path / "huge.xlsx")
    assert len(describe(tmp_path).cases) == 1
    assert "damaged.xlsx" in caplog.text
    assert "huge.xlsx" in caplog.text


@pytest.mark.parametrize(
    ("columns", "named"),
    [({"class": "abbb"}, "c0 (a) = c2 (b)"), ({"mass": "100?"}, "c0 (mass) = c2 (no mass)")],
)
def test_the_conflicting_labels_of_duplicates_are_named(tmp_path, columns, named):
    save_labelled(tmp_path, columns, image=lambda number: photo(number % 2))
    description = describe_folder(tmp_path)
    assert list(description.label_conflicts) == [("c0", "c2")]
    assert named in to_yaml(description)


@pytest.mark.parametrize(
    ("classes", "settings", "line"),
    [
        (["HER2+", "HER2-"], {}, "HER2+ (a guess from the classes' names"),
        (["left", "right"], {}, "right (a guess from the classes' alphabetical order"),
        (["left", "right"], {"positive_class": "left"}, "left (your settings)"),
    ],
)
def test_a_guessed_positive_class_is_called_a_guess(tmp_path, classes, settings, line):
    save_labelled(tmp_path, {"class": classes})
    assert f"positive class: {line}" in to_yaml(describe(tmp_path, **settings))
