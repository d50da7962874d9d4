"""A table is joined by the right column, or not at all."""

import contextlib
import random
import re

import pandas as pd
import pytest
from hypothesis import Phase, given, settings
from hypothesis import strategies as st
from labelled_folders import LABELS, describe, follow_advice, photo, save, save_labelled, save_pairs

from quorum.core.errors import InputError
from quorum.folders.description import describe_folder
from quorum.folders.file_table import FolderQuery
from quorum.folders.files.listing import list_files
from quorum.folders.settings import OpenQuestionError, read_settings
from quorum.folders.summary import summarize, to_yaml

PATIENTS = range(1, 13)
SHUFFLED = random.Random(0).sample(PATIENTS, len(PATIENTS))
LAYOUTS = (
    "patient_{patient:03}/{side}.png",
    "{patient}/{view}.png",
    "P{patient:02}/{serial}.png",
    "lung_{patient:03}/{view}.png",
    "images/{patient}.png",
    "images/{patient}_{side}.png",
    "images/case{patient}.png",
    "{view}/pat{patient}/scan.png",
)


def save_patients(root, layout):
    """Write up to two images of each patient, and return the patient of each path."""
    patient_of = {}
    for patient in PATIENTS:
        for view, side in enumerate(["left", "right"], start=1):
            serial = 2 * patient + view - 2
            path = layout.format(patient=patient, view=view, side=side, serial=serial)
            save(root / path, photo(serial))
            patient_of[path] = patient
    return patient_of


def save_images(root, *paths):
    for number, path in enumerate(paths):
        save(root / path, photo(number))


def save_table(root, columns, name="labels.csv"):
    pd.DataFrame(columns).to_csv(root / name, index=False)


def diagnoses(patients):
    """Each patient has a class of their own, so that every wrong row shows."""
    return [f"type{patient}" for patient in patients]


def classes_in(root):
    table = list_files(FolderQuery(root, read_settings(root)))
    return {row.path: row.category for row in table.rows if row.category}


def true_classes(patient_of, listed=PATIENTS):
    return {path: f"type{patient}" for path, patient in patient_of.items() if patient in listed}


@pytest.fixture(scope="module", params=LAYOUTS)
def folder(request, tmp_path_factory):
    root = tmp_path_factory.mktemp("patients")
    return root, save_patients(root, request.param)


@settings(max_examples=20, deadline=None, derandomize=True, phases=[Phase.generate])
@given(
    header=st.sampled_from(["patient_id", "Patient No", "Subject", "case_id", "Fallnummer"]),
    spelling=st.sampled_from(["{}", "{:03}", "{}.0", "P{}", "H-{:02}"]),
    listed=st.sampled_from([PATIENTS, range(1, 40), range(3, 15), range(6, 24)]),
    counters=st.lists(st.sampled_from(["ID", "", "No", "study_id", "image_id"]), unique=True),
    others=st.lists(st.sampled_from(["age", "weight", "visit", "exam"]), unique=True),
    seed=st.integers(0, 1000),
)
def test_the_labels_stay_or_the_folder_is_refused(
    folder, header, spelling, listed, counters, others, seed
):
    root, patient_of = folder
    dice = random.Random(seed)
    patients = dice.sample(listed, len(listed))
    table = pd.DataFrame({header: map(spelling.format, patients), "diagnosis": diagnoses(patients)})
    for name in counters:
        table[name] = table.index + dice.choice([0, 1])
    for name in others:
        table[name] = dice.choices(range(1, dice.choice([3, 13, 90])), k=len(table))
    table = table.sample(frac=1, random_state=seed).sample(frac=1, axis=1, random_state=seed)
    save_table(root, table)
    with contextlib.suppress(OpenQuestionError):
        assert classes_in(root) == true_classes(patient_of, listed)


@pytest.mark.parametrize("layout", LAYOUTS)
def test_the_first_offered_line_settles_a_counter_beside_the_patient(tmp_path, layout):
    patient_of = save_patients(tmp_path, layout)
    save_table(tmp_path, {"ID": PATIENTS, "patient_id": SHUFFLED, "diagnosis": diagnoses(SHUFFLED)})
    follow_advice(tmp_path, "(?=.*column patient_id joins)(?=.*column id joins)")
    assert classes_in(tmp_path) == true_classes(patient_of)


@pytest.mark.parametrize(
    ("columns", "line"),
    [
        ({"ID": SHUFFLED, "patient_id": SHUFFLED}, ""),
        ({"ID": PATIENTS, "patient_id": [f"Patient {number}" for number in SHUFFLED]}, ""),
        ({"": range(12), "patient_id": SHUFFLED, "age": PATIENTS, "visit": [1, 2] * 6}, ""),
        ({"ID": PATIENTS, "patient_id": SHUFFLED}, "join_by: {labels.csv: Patient_ID}"),
    ],
)
def test_a_clear_join_is_used_and_printed(tmp_path, columns, line):
    patient_of = save_patients(tmp_path, LAYOUTS[0])
    save_table(tmp_path, columns | {"diagnosis": diagnoses(SHUFFLED)})
    (tmp_path / "quorum.yaml").write_text(line or "{}")
    text = to_yaml(describe(tmp_path))
    example = f"patient_001/left.png to '.*1' in line {SHUFFLED.index(1) + 2}"
    assert re.search(f"column patient_id to 24 of 24 cases, such as {example}", text)
    (tmp_path / "quorum.yaml").write_text(text)
    assert classes_in(tmp_path) == true_classes(patient_of)


@pytest.mark.parametrize("layout", [LAYOUTS[0], "images/{patient}.png"])
def test_a_counter_does_not_stand_in_for_patients_that_the_table_lacks(tmp_path, layout):
    save_patients(tmp_path, layout)
    save_table(tmp_path, {"ID": PATIENTS, "patient": range(10, 22), "class": diagnoses(PATIENTS)})
    with pytest.raises(OpenQuestionError):
        classes_in(tmp_path)


@pytest.mark.parametrize("counter", ["id", "Sr. No.", "entry"])
@pytest.mark.parametrize(
    "other",
    [
        {"filename": [f"{number}_v2.dcm" for number in SHUFFLED]},
        {"patient_id": [f"P{number:03}-2021" for number in SHUFFLED]},
        {"xray": [number + 8 for number in SHUFFLED]},
        {"xray": [f"{number + 8}.png" for number in SHUFFLED]},
    ],
)
def test_a_counter_does_not_stand_in_for_a_column_that_hardly_matches(tmp_path, counter, other):
    save_patients(tmp_path, "images/{patient}.png")
    save_table(tmp_path, {counter: PATIENTS, **other, "class": diagnoses(SHUFFLED)})
    with pytest.raises(OpenQuestionError):
        classes_in(tmp_path)


@pytest.mark.parametrize("header", ["id", "image_id", "image"])
def test_numbered_images_of_numbered_patients_need_no_question(tmp_path, header):
    patient_of = save_patients(tmp_path, "images/{patient}.png")
    save_table(tmp_path, {header: SHUFFLED, "patient": [1, 2, 3] * 4, "class": diagnoses(SHUFFLED)})
    assert classes_in(tmp_path) == true_classes(patient_of)


def test_a_files_name_overrules_a_counter_that_is_called_image(tmp_path):
    patient_of = save_patients(tmp_path, "{patient}.png")
    files = [f"{patient}.png" for patient in SHUFFLED]
    save_table(tmp_path, {"image": PATIENTS, "filename": files, "class": diagnoses(SHUFFLED)})
    assert classes_in(tmp_path) == true_classes(patient_of)
    assert "joined by its column filename" in to_yaml(describe(tmp_path))


@pytest.mark.parametrize(
    ("folders", "tables"),
    [
        (["01", "1", "2", "3"], {"labels": "patient,class\n01,a\n1,b\n2,c\n3,d"}),
        (["1-21", "2-21", "1-22", "3-22"], {"x": "patient,class\n1/21,a\n2/21,b\n1/22,c\n3/22,d"}),
        (
            ["train/p1", "train/p2", "test/p1", "test/p2"],
            {"train": "patient,class\np1,a\np2,b", "test": "patient,class\np1,c\np2,d"},
        ),
        (
            ["bern/p1", "bern/p2", "ulm/p1", "ulm/p2"],
            {"labels": "site,patient,class\nBern,p1,a\nBern,p2,b\nUlm,p1,c\nUlm,p2,d"},
        ),
    ],
)
def test_patients_with_similar_ids_keep_their_own_rows(tmp_path, folders, tables):
    paths = [f"{folder}/scan.png" for folder in folders]
    save_images(tmp_path, *paths)
    for name, text in tables.items():
        (tmp_path / f"{name}.csv").write_text(text)
    assert classes_in(tmp_path) == dict(zip(paths, "abcd", strict=True))


def test_two_tables_that_disagree_are_refused(tmp_path):
    save_images(tmp_path, "p1/scan.png", "p2/scan.png")
    (tmp_path / "draft.csv").write_text("patient,diagnosis\np1,a\np2,a")
    (tmp_path / "final.csv").write_text("patient,diagnosis\np1,A\np2,b")
    follow_advice(tmp_path, "disagree: the diagnosis of p2")
    assert classes_in(tmp_path)["p2/scan.png"] == "b"
    assert "unused tables: draft.csv" in to_yaml(describe(tmp_path))


@pytest.mark.parametrize("header", ["Patient No", "Pat.-Nr.", "subject_number", "MRN", "case_id"])
@pytest.mark.parametrize("layout", ["table of images", "masks", "classes", "table of files"])
def test_all_layouts_know_the_same_columns(tmp_path, header, layout):
    columns = {header: list("AABB"), "Centre ID": list("xxyy"), "Scanner Type": list("GGSS")}
    columns |= {"ID": list("1234"), "Split": ["train", "train", "test", "test"]}
    names = [f"c{number}" for number in range(4)]
    paths = [f"{folder}/{name}.png" for folder, name in zip("aabb", names, strict=True)]
    if layout == "masks":
        save_pairs(tmp_path, [LABELS] * 4)
    else:
        save_images(tmp_path, *paths)
    first_columns = {
        "table of images": {"image": paths, "class": list("aabb")},
        "table of files": {"path": paths, "role": "image", "class": list("aabb")},
    }
    save_table(tmp_path, first_columns.get(layout, {"name": names}) | columns)
    known = [
        (case.patient, case.labels["site"], case.labels["scanner type"], case.published_part)
        for case in describe(tmp_path).cases
    ]
    assert known == [("A", "x", "G", "train")] * 2 + [("B", "y", "S", "test")] * 2


def test_a_counter_is_neither_the_patient_nor_the_class(tmp_path):
    paths = [f"patient{number // 2}/{'ab'[number % 2]}.png" for number in range(4)]
    save_images(tmp_path, *paths)
    save_table(tmp_path, {"ID": range(4), "image": paths, "histology": list("aabb")})
    known = {(case.patient, case.category) for case in describe(tmp_path).cases}
    assert known == {("patient0", "a"), ("patient1", "b")}


def test_a_scanner_beside_folders_of_classes_is_a_shortcut(tmp_path):
    names = [f"s{number}" for number in range(30)]
    save_images(tmp_path, *(f"{'ab'[index % 2]}/{name}.png" for index, name in enumerate(names)))
    save_table(tmp_path, {"case": names, "scanner": ["GE", "Siemens"] * 15})
    assert re.search("warning.*confounding.*scanner", "\n".join(summarize(describe(tmp_path))))


def test_an_age_does_not_make_up_for_a_mask(tmp_path):
    save_pairs(tmp_path, [LABELS] * 3)
    (tmp_path / "masks/c2.nii.gz").unlink()
    save_table(tmp_path, {"case": ["c0", "c1", "c2"], "age": [50, 60, 70]})
    assert [case.name for case in describe_folder(tmp_path).excluded] == ["c2"]


@pytest.mark.parametrize("others", [{}, {"age": ["50", "60"]}])
def test_boxes_alone_are_refused(tmp_path, others):
    save_labelled(tmp_path, {"boxes": ["1 2 5 6", ""], **others})
    with pytest.raises(InputError, match="doesn't learn from boxes"):
        describe_folder(tmp_path)
