"""A table is joined by the right column, or not at all."""

import contextlib
import math
import random
import re

import pandas as pd
import pytest
from hypothesis import Phase, given, settings
from hypothesis import strategies as st
from labelled_folders import (
    LABELS,
    SLICE,
    describe,
    follow_advice,
    photo,
    save,
    save_labelled,
    save_pairs,
)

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
# In the others, a patient's number is also a file's, or only a part of a name.
CLEAR_LAYOUTS = [layout for layout in LAYOUTS if not re.search("serial|lung", layout)]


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


def images_in(root):
    table = list_files(FolderQuery(root, read_settings(root)))
    return {row.path: row for row in table.with_role("image")}


def classes_in(root):
    return {path: row.category for path, row in images_in(root).items() if row.category}


def true_classes(patient_of, listed=PATIENTS):
    return {path: f"type{patient}" for path, patient in patient_of.items() if patient in listed}


@pytest.fixture(scope="module", params=LAYOUTS)
def folder(request, tmp_path_factory):
    root = tmp_path_factory.mktemp("patients")
    return root, save_patients(root, request.param)


@pytest.fixture(scope="module")
def numbered(tmp_path_factory):
    """Return a folder with 1.png to 80.png, their numbers in random order, and their classes."""
    root = tmp_path_factory.mktemp("numbered")
    numbers = random.Random(0).sample(range(1, 81), 80)
    patient_of = {f"images/{number}.png": number for number in numbers}
    save_images(root, *patient_of)
    return root, numbers, true_classes(patient_of, numbers)


@settings(max_examples=10, deadline=None, derandomize=True, phases=[Phase.generate])
@given(
    header=st.sampled_from(["patient_id", "record_id", "Hospital No", "ID", "Proband"]),
    spelling=st.sampled_from(["{}", "{:03}", "{}.0"]),
    listed=st.sampled_from([PATIENTS, range(1, 40), range(3, 15), range(4, 12)]),
    seed=st.integers(0, 1000),
)
@pytest.mark.parametrize("folder", CLEAR_LAYOUTS, indirect=True)
def test_an_unambiguous_table_is_joined(folder, header, spelling, listed, seed):
    root, patient_of = folder
    dice = random.Random(seed)
    patients = dice.sample(listed, len(listed))
    table = pd.DataFrame({header: map(spelling.format, patients), "diagnosis": diagnoses(patients)})
    for name, values in {"age_years": range(18, 85), "visit": (1, 2), "size": (2.5, 4, 7)}.items():
        table[name] = dice.choices(values, k=len(table))
    save_table(root, table.sample(frac=1, axis=1, random_state=seed))
    assert classes_in(root) == true_classes(patient_of, listed)


@settings(max_examples=20, deadline=None, derandomize=True, phases=[Phase.generate])
@given(
    header=st.sampled_from(["patient_id", "Patient No", "Subject", "case_id", "Fallnummer"]),
    spelling=st.sampled_from(["{}", "{:03}", "{}.0", "P{}", "H-{:02}"]),
    listed=st.sampled_from([PATIENTS, range(1, 40), range(3, 15), range(6, 24)]),
    counters=st.lists(st.sampled_from(["ID", "", "No", "study_id", "image_id"]), unique=True),
    num_visits=st.sampled_from([1, 1, 2]),
    others=st.lists(st.sampled_from(["age", "weight", "visit", "exam"]), unique=True),
    seed=st.integers(0, 1000),
)
def test_the_labels_stay_or_the_folder_is_refused(
    folder, header, spelling, listed, counters, num_visits, others, seed
):
    root, patient_of = folder
    dice = random.Random(seed)
    patients = dice.sample(listed, len(listed)) * num_visits
    table = pd.DataFrame({header: map(spelling.format, patients), "diagnosis": diagnoses(patients)})
    for name in counters:
        table[name] = table.index + dice.choice([0, 1])
    for name in others:
        table[name] = dice.choices(range(1, dice.choice([3, 13, 90])), k=len(table))
    table = table.sample(frac=1, random_state=seed).sample(frac=1, axis=1, random_state=seed)
    save_table(root, table)
    with contextlib.suppress(OpenQuestionError):
        assert classes_in(root) == true_classes(patient_of, listed)


@pytest.mark.parametrize("header", ["Hospital No", "record_id", "study_id", "weight"])
@pytest.mark.parametrize("num_rows", [60, 80, 100])
def test_an_age_is_no_key_of_numbered_images(numbered, header, num_rows):
    root, numbers, classes = numbered
    ids = [*numbers, *range(81, 101)][:num_rows]
    ages = random.Random(0).choices(range(18, 85), k=num_rows)
    save_table(root, {header: ids, "age_years": ages, "diagnosis": diagnoses(ids)})
    assert classes_in(root) == dict(list(classes.items())[:num_rows])


@pytest.mark.parametrize("rival", ["ID", "patient_id", "age", ""])
def test_no_name_wins_a_dispute_between_numbers(numbered, rival):
    root, numbers, _ = numbered
    save_table(root, {rival: range(1, 81), "Hospital ID": numbers, "class": diagnoses(numbers)})
    with pytest.raises(OpenQuestionError) as question:
        classes_in(root)
    assert "hospital id" in question.value.answers[rival == "patient_id"]


def test_a_hospital_number_names_the_images_and_is_no_site(tmp_path):
    names = [f"H{7919 * patient}" for patient in PATIENTS]
    save_images(tmp_path, *(f"{name}.png" for name in names))
    save_table(tmp_path, {"Hospital Number": names, "diagnosis": diagnoses(PATIENTS)})
    images = images_in(tmp_path)
    assert [images[f"{name}.png"].category for name in names] == diagnoses(PATIENTS)
    assert not any(row.site for row in images.values())


@pytest.mark.parametrize("layout", ["P{}/visit{}.png", "P{}_{}.png", "P{}/week{}/scan.png"])
def test_a_first_visit_does_not_get_the_finding_of_the_second(tmp_path, layout):
    visits = [(patient, visit) for patient in PATIENTS for visit in (1, 2)]
    effusions = {layout.format(*visit): visit[1] == 2 and visit[0] < 5 for visit in visits}
    save_images(tmp_path, *effusions)
    cells = ["1" if has_effusion else "" for has_effusion in effusions.values()]
    save_table(tmp_path, pd.DataFrame(visits, columns=["patient", "visit"]).assign(effusion=cells))
    follow_advice(tmp_path, "differ in effusion")
    assert {path: row.labels["effusion"] for path, row in images_in(tmp_path).items()} == effusions


def test_mammograms_keep_their_cancers(tmp_path):
    """As in RSNA's challenge, a row is an image's, whose name starts with its patient."""
    table = pd.DataFrame({"image_id": range(462_822_612, 462_822_636)})
    table["patient_id"] = 10_000 + table.index // 4
    table["cancer"] = [1, 1] + [0] * 22
    paths = [f"{row.patient_id}_{row.image_id}.png" for row in table.itertuples()]
    save_images(tmp_path, *paths)
    save_table(tmp_path, table)
    images = images_in(tmp_path)
    assert [images[path].labels["cancer"] for path in paths] == table["cancer"].tolist()
    assert len({row.patient for row in images.values()}) == 6


def test_rows_that_nothing_assigns_to_a_patients_images_are_refused(tmp_path):
    save_images(tmp_path, "p1/a.png", "p1/b.png", "p2/a.png", "p2/b.png")
    (tmp_path / "labels.csv").write_text("patient,eye,class\np1,L,\np1,R,ill\np2,L,well")
    with pytest.raises(InputError, match=r"differ in class.*lines 2, 3"):
        classes_in(tmp_path)


def test_an_image_whose_rows_disagree_has_an_unknown_finding(tmp_path):
    save_images(tmp_path, "p1.png", "p2.png")
    (tmp_path / "labels.csv").write_text("patient,mass,edema\np1,,1\np1,1,1\np2,1,")
    labels = images_in(tmp_path)["p1.png"].labels
    assert math.isnan(labels["mass"])
    assert labels["edema"] == 1
    assert "warning: 1 cases have several rows" in to_yaml(describe(tmp_path))


@pytest.mark.parametrize("name", ["train.csv", "pcr_test_results.csv"])
def test_a_table_named_like_a_part_may_list_other_parts(tmp_path, name):
    parts = ["train", "train", "val", "test"]
    patient_of = {f"{parts[patient % 4]}/{patient}.png": patient for patient in PATIENTS}
    save_images(tmp_path, *patient_of)
    save_table(tmp_path, {"id_code": SHUFFLED, "diagnosis": diagnoses(SHUFFLED)}, name)
    assert classes_in(tmp_path) == true_classes(patient_of)


def test_kaggles_folders_of_parts_are_no_classes(tmp_path):
    patient_of = {f"train_images/x{patient}.png": patient for patient in PATIENTS}
    save_images(tmp_path, *patient_of, "test_images/y1.png", "test_images/y2.png")
    names = [f"x{patient}" for patient in PATIENTS]
    save_table(tmp_path, {"id_code": names, "diagnosis": diagnoses(PATIENTS)}, "train.csv")
    assert classes_in(tmp_path) == true_classes(patient_of)


def test_a_part_that_is_numbered_anew_does_not_get_the_rows_of_another(tmp_path):
    patient_of = {"train/1.png": 1, "train/2.png": 2, "val/3.png": 3}
    save_images(tmp_path, *patient_of, "test/1.png", "test/4.png")
    save_table(tmp_path, {"id": range(1, 5), "diagnosis": diagnoses(range(1, 5))}, "train.csv")
    assert classes_in(tmp_path) == true_classes(patient_of)


@pytest.mark.parametrize("header", ["record_id", "Hospital No", "Proband"])
@pytest.mark.parametrize("has_masks", [False, True])
def test_a_column_that_repeats_like_an_id_is_offered_as_the_patient(tmp_path, header, has_masks):
    names = [f"c{number}" for number in range(24)]
    table = {"image_id": names, header: sorted([*PATIENTS] * 2), "age_years": [*range(50, 62)] * 2}
    if has_masks:
        save_pairs(tmp_path, [LABELS[SLICE]] * 24, photo, ".png")
        table["sex"] = "f"
    else:
        save_images(tmp_path, *(f"{name}.png" for name in names))
        table["class"] = list("ab" * 12)
    save_table(tmp_path, table)
    (line,) = re.findall("`(patient_column.*?)`", to_yaml(describe(tmp_path)))
    (tmp_path / "quorum.yaml").write_text(line)
    images = images_in(tmp_path).values()
    assert {row.case: int(row.patient) for row in images} == dict(
        zip(names, table[header], strict=True)
    )
    assert not any(row.site for row in images)


def test_a_misspelled_patient_column_is_refused(tmp_path):
    save_labelled(tmp_path, {"class": "ab", "record_id": "11"})
    with pytest.raises(InputError, match="record_id"):
        describe(tmp_path, patient_column="recordid")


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
        ({"patient_id": SHUFFLED, "age": range(40, 52), "visit": [1, 2] * 6}, ""),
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


def test_the_ticks_of_two_tables_are_not_added_up(tmp_path):
    save_images(tmp_path, "p1/scan.png", "p2/scan.png")
    (tmp_path / "ann.csv").write_text("patient,mass\np1,x\np2,")
    (tmp_path / "bob.csv").write_text("patient,mass\np1,\np2,x")
    with pytest.raises(OpenQuestionError, match="x or blank"):
        classes_in(tmp_path)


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
    with pytest.raises(InputError, match="xmin, ymin"):
        describe_folder(tmp_path)
