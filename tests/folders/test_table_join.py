"""A table is joined by the right column, or not at all."""

import math
import random
import re
from datetime import date, timedelta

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

from quorum.cases.settings import OpenQuestionError, read_settings
from quorum.core.errors import InputError
from quorum.folders.description import describe_folder
from quorum.folders.file_table import FolderQuery
from quorum.folders.files.listing import list_files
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


def table_in(root):
    return list_files(FolderQuery(root, read_settings(root)))


def images_in(root):
    return {row.path: row for row in table_in(root).with_role("image")}


def classes_in(root):
    return {path: row.category for path, row in images_in(root).items() if row.category}


def true_classes(patient_of, listed=PATIENTS):
    return {path: f"type{patient}" for path, patient in patient_of.items() if patient in listed}


def answers_for(root):
    with pytest.raises(OpenQuestionError) as question:
        images_in(root)
    return question.value.answers


def paste(root, line):
    with open(root / "quorum.yaml", "a") as file:
        file.write(f"{line}\n")


def paste_first(root):
    paste(root, answers_for(root)[0])


@pytest.fixture(scope="module", params=LAYOUTS)
def folder(request, tmp_path_factory):
    root = tmp_path_factory.mktemp("patients")
    return root, save_patients(root, request.param)


@settings(max_examples=4, deadline=None, derandomize=True, phases=[Phase.generate])
@given(
    header=st.sampled_from(["patient_id", "Patient No", "Subject", "case_id", "Fallnummer"]),
    spelling=st.sampled_from(["{}", "{:03}", "{}.0", "H-{:02}", "01-{:03}", "{}/21"]),
    listed=st.sampled_from([PATIENTS, range(1, 40), range(3, 15)]),
    counter=st.sampled_from(["ID", "", "No", "study_id"]),
    seed=st.integers(0, 1000),
)
def test_numbers_ask_and_each_line_does_what_it_says(
    folder, header, spelling, listed, counter, seed
):
    root, patient_of = folder
    dice = random.Random(seed)
    patients = dice.sample(listed, len(listed))
    table = pd.DataFrame({header: map(spelling.format, patients), "diagnosis": diagnoses(patients)})
    table[counter] = table.index + 1
    table["weight"] = dice.choices(range(1, 90), k=len(table))
    save_table(root, table.sample(frac=1, axis=1, random_state=seed))
    (root / "quorum.yaml").unlink(missing_ok=True)
    outcomes = []
    for line in answers_for(root)[:-1]:
        paste(root, line)
        assert line.partition("# joins ")[2].partition(";")[0] in str(table_in(root).table_facts[0])
        outcomes.append(classes_in(root))
    assert true_classes(patient_of, listed) in outcomes


@pytest.mark.parametrize("header", ["class", "diagnosis", "histology", "effusion"])
@pytest.mark.parametrize("ids", [["P1", "P2"], [1, 2]])
def test_a_class_for_several_images_is_asked_about_once(tmp_path, header, ids):
    save_images(tmp_path, "P1/x.png", "P1/y.png", "P2/x.png", "P2/y.png")
    cells = [1, 0] if header == "effusion" else ["ill", "well"]
    save_table(tmp_path, {"patient": ids, header: cells})
    paste_first(tmp_path)
    labels = [row.category or row.labels[header] for row in images_in(tmp_path).values()]
    assert labels == [cells[0], cells[0], cells[1], cells[1]]


def test_covariates_reach_all_of_a_patients_images_without_a_question(tmp_path):
    paths = ["P1/1.png", "P1/2.png", "P2/1.png", "P2/2.png"]
    save_images(tmp_path, *paths)
    save_table(tmp_path, {"image": paths, "diagnosis": list("abab")})
    covariates = {"age": [2, 60], "smoker": ["yes", "no"], "side": ["L", "R"]}
    save_table(tmp_path, {"patient": ["P1", "P2"], **covariates}, "clinical.csv")
    assert [row.labels["age"] for row in images_in(tmp_path).values()] == [2, 2, 60, 60]


@pytest.mark.parametrize("header", ["patient_id", "image"])
def test_a_second_column_of_names_is_offered_under_any_header(tmp_path, header):
    patient_of = save_patients(tmp_path, "P{patient}.png")
    names = {header: [f"P{k}" for k in SHUFFLED], "pseudonym": [f"P{k}" for k in PATIENTS]}
    save_table(tmp_path, names | {"diagnosis": diagnoses(PATIENTS)})
    paste(tmp_path, answers_for(tmp_path)[1])
    assert classes_in(tmp_path) == true_classes(patient_of)


def test_a_table_of_covariates_asks_if_it_names_another_visit(tmp_path):
    save_images(tmp_path, "P1/pre.png", "P2/post.png")
    save_table(tmp_path, {"patient": ["P1", "P2"], "when": "pre", "age": 50, "sex": "f"})
    paste_first(tmp_path)
    assert [row.labels["sex"] for row in images_in(tmp_path).values()] == ["f", ""]


def test_several_visits_are_not_merged_into_a_patients_only_image(tmp_path):
    save_images(tmp_path, "P1.png", "P2.png")
    (tmp_path / "labels.csv").write_text("patient,when,mass\nP1,May,\nP1,June,1\nP2,May,")
    with pytest.raises(OpenQuestionError, match="the column when"):
        images_in(tmp_path)


def test_any_column_may_be_offered_as_the_number_of_a_patients_image(tmp_path):
    save_images(tmp_path, "P7/1.png", "P7/2.png")
    (tmp_path / "labels.csv").write_text("patient,round,class\nP7,2,ill")
    paste(tmp_path, answers_for(tmp_path)[1])
    assert classes_in(tmp_path) == {"P7/2.png": "ill"}


def test_an_id_under_two_sites_of_a_table_is_asked_about(tmp_path):
    save_images(tmp_path, "P1.png", "P2.png")
    columns = {"id": ["P1", "P2", "P2"], "site": list("AAB"), "class": ["a", "", "b"]}
    save_table(tmp_path, columns)
    with pytest.raises(OpenQuestionError, match="differ in site"):
        describe(tmp_path)


def test_a_table_that_contradicts_the_class_folders_excludes_the_case(tmp_path):
    save_images(tmp_path, "benign/c1.png", "cancer/c2.png")
    save_table(tmp_path, {"id": ["c1", "c2"], "class": ["Benign", "benign"]})
    description = describe_folder(tmp_path)
    assert [case.name for case in description.cases] == ["c1"]
    assert description.excluded[0].dropped.reason == "conflicting classes"


@pytest.mark.parametrize("header", ["id", "image", "patient_id", "Proband"])
@pytest.mark.parametrize("spelling", ["{}", "01-{:03}", "{}/21"])
def test_the_first_line_passes_over_a_row_counter(tmp_path, header, spelling):
    patient_of = save_patients(tmp_path, "images/{patient:03}.png")
    ids = map(spelling.format, SHUFFLED)
    save_table(tmp_path, {"No": PATIENTS, header: ids, "diagnosis": diagnoses(SHUFFLED)})
    paste_first(tmp_path)
    assert classes_in(tmp_path) == true_classes(patient_of)


def test_a_key_table_leads_to_the_labels(tmp_path):
    patient_of = save_patients(tmp_path, "images/{patient}.png")
    numbers = [7919 * patient for patient in SHUFFLED]
    save_table(tmp_path, {"study_id": SHUFFLED, "MRN": numbers}, "key.csv")
    save_table(tmp_path, {"No": PATIENTS, "MRN": numbers, "dx": diagnoses(SHUFFLED)}, "clinic.csv")
    paste_first(tmp_path)
    paste_first(tmp_path)
    assert classes_in(tmp_path) == true_classes(patient_of)


@pytest.mark.parametrize(
    ("paths", "table"),
    [
        (["P1/visit2.png", "P1/visit1.png"], "patient,visit,class\nP1,2,ill"),
        (["P1/left.png", "P1/right.png"], "patient,Auge,class\nP1,L,ill"),
        (["P1/left.png", "P2/right.png"], "patient,side,class\nP1,L,ill\nP2,L,ill"),
        (["P1/2019-03-01.png", "P1/2023-05-01.png"], "patient,mri_date,class\nP1,2019-03-01,ill"),
        (["P1/2019.png", "P2/2023.png"], "patient,year,class\nP1,2019,ill\nP2,2019,ill"),
        (["P1/visit1.png", "P2/visit2.png"], "patient,x,class\nP1,visit1,ill\nP2,visit1,ill"),
        (["P1/lesion1.png", "P2/lesion2.png"], "patient,lesion,class\nP1,1,ill\nP2,1,ill"),
        (["P1/visit1.png", "P2/visit2.png"], "patient,Visit No.,class\nP1,1,ill\nP2,1,ill"),
        (
            ["P1/2019-03-01.png", "P2/2023-05-01.png"],
            "id,x,class\nP1,20190301,ill\nP2,20190301,ill",
        ),
        (["P1/20190301.png", "P1/20230501.png"], "patient,x,class\nP1,2019-03-01 00:00:00,ill"),
        (["bern/P1.png", "ulm/P1.png"], "patient,class\nP1,ill"),
        (["bern/1.png", "ulm/1.png"], "patient,class\n1,ill"),
        (["train/1.png", "test/1.png"], "filename,class\n1.png,ill"),
        (["ulm/P1.png", "bern/P1.png"], "patient,site,class\nP1,Ulm,ill"),
    ],
)
def test_a_row_labels_only_the_image_that_it_is_about(tmp_path, paths, table):
    save_images(tmp_path, *paths)
    (tmp_path / "labels.csv").write_text(table)
    paste_first(tmp_path)
    assert classes_in(tmp_path) == {paths[0]: "ill"}


@pytest.mark.parametrize(
    ("names", "cell"),
    [
        (["20190325", "20230501"], "25.03.2019"),
        (["20190325", "20230501"], "3/25/2019"),
        (["eyeLeft", "eyeRight"], "left"),
    ],
)
def test_a_column_that_names_another_image_in_another_spelling_asks(tmp_path, names, cell):
    save_images(tmp_path, f"P1/{names[0]}.png", f"P2/{names[1]}.png")
    (tmp_path / "labels.csv").write_text(f"patient,x,class\nP1,{cell},ill\nP2,{cell},ill")
    with pytest.raises(InputError, match="the column x names other images"):
        classes_in(tmp_path)


def save_visits(root, name, cell, days, visits=(0, 1)):
    """Write each patient's images, and a row about the first of their `days`. Return the truth."""
    paths = {
        (patient, visit): f"P{patient}/{days[visit] + timedelta(patient):{name}}.png"
        for patient in PATIENTS
        for visit in visits or [patient % 2]
    }
    save_images(root, *paths.values())
    table = {"patient": [f"P{patient}" for patient in PATIENTS], "class": diagnoses(PATIENTS)}
    dates = [f"{days[0] + timedelta(patient):{cell}}" for patient in PATIENTS]
    save_table(root, table | {"born": "01.02.1950", "mri": dates})
    return {path: f"type{patient}" for (patient, visit), path in paths.items() if visit == 0}


@pytest.mark.parametrize("visits", [(0, 1), None], ids=["both visits", "either visit"])
@pytest.mark.parametrize(
    ("name", "cell"),
    [
        ("%Y-%m-%d", "%d.%m.%Y"),
        ("%Y%m%d", "%m/%d/%Y %I:%M %p"),
        ("scan_2_%Y_%m_%d_t1", "%d-%b-%y"),
        ("%Y%m%d120000", "%B %dth, %Y"),
        ("%m-%d-%Y-CT/1", "%d.%m.%y 10:11"),
        ("%d%b%Y", "%Y-%m-%dT10:11:12Z"),
    ],
)
def test_the_first_offer_compares_dates_as_dates(tmp_path, name, cell, visits):
    truth = save_visits(tmp_path, name, cell, [date(2019, 3, 5), date(2023, 5, 5)], visits)
    paste_first(tmp_path)
    assert classes_in(tmp_path) == truth


def test_one_order_of_day_and_month_holds_for_a_column(tmp_path):
    save_images(tmp_path, "P1/2019-03-25.png", "P2/2019-03-04.png", "P2/2019-04-03.png")
    (tmp_path / "labels.csv").write_text("patient,mri,class\nP1,25/03/2019,a\nP2,03/04/2019,b")
    paste(tmp_path, "join_by: {labels.csv: patient + mri}")
    assert classes_in(tmp_path) == {"P1/2019-03-25.png": "a", "P2/2019-04-03.png": "b"}


@pytest.mark.parametrize("stated", ["null", "{labels.csv: patient + mri}"])
def test_both_orders_are_offered_if_both_fit(tmp_path, stated):
    save_images(tmp_path, "P1/2019-04-03.png", "P1/2019-03-04.png")
    (tmp_path / "labels.csv").write_text("patient,mri,class\nP1,03/04/2019,ill")
    paste(tmp_path, f"join_by: {stated}")
    day_first, month_first, *_ = answers_for(tmp_path)
    assert "day-first" in day_first
    paste(tmp_path, day_first)
    assert classes_in(tmp_path) == {"P1/2019-04-03.png": "ill"}
    paste(tmp_path, month_first)
    assert classes_in(tmp_path) == {"P1/2019-03-04.png": "ill"}


def test_the_files_dont_decide_the_order_of_a_column(tmp_path):
    save_images(tmp_path, "P1/2019-03-04.png", "P2/2019-05-06.png")
    (tmp_path / "labels.csv").write_text("patient,mri,class\nP1,03.04.2019,a\nP2,05.06.2019,b")
    with pytest.raises(OpenQuestionError, match="day or month"):
        classes_in(tmp_path)
    paste_first(tmp_path)
    assert list(classes_in(tmp_path).values()) == ["a", "b"]


def test_dates_that_agree_or_arent_about_the_images_need_no_question(tmp_path):
    truth = save_visits(tmp_path, "%Y%m%d", "%d.%m.%Y", [date(2019, 3, 5)], visits=[0])
    assert classes_in(tmp_path) == truth


def test_a_date_in_a_patients_id_doesnt_stand_for_the_date_of_a_visit(tmp_path):
    save_images(tmp_path, "A20180130/20190325.png", "B20180131/20230501.png")
    rows = "A20180130,25.03.2019,a\nB20180131,26.03.2019,b"
    (tmp_path / "labels.csv").write_text(f"patient,mri,class\n{rows}")
    paste_first(tmp_path)
    assert classes_in(tmp_path) == {"A20180130/20190325.png": "a"}


def test_an_id_may_spell_its_date_in_another_way(tmp_path):
    save_images(tmp_path, "P1_20190325.png", "P1_20230501.png", "P2_20190325.png")
    (tmp_path / "labels.csv").write_text("id,class\nP1_2019-03-25,a\nP2_2019-03-25,b")
    paste_first(tmp_path)
    assert classes_in(tmp_path) == {"P1_20190325.png": "a", "P2_20190325.png": "b"}


@pytest.mark.parametrize("table", ["patient,eye,class\nP1,L,ill", "scan_id,age,class\nP1,50,ill"])
def test_a_stated_join_is_checked_too(tmp_path, table):
    save_images(tmp_path, "P1/a.png", "P1/b.png")
    (tmp_path / "labels.csv").write_text(table)
    paste(tmp_path, f"join_by: {{labels.csv: {table.partition(',')[0]}}}")
    assert "for all images" in answers_for(tmp_path)[0]
    paste_first(tmp_path)
    assert classes_in(tmp_path) == {"P1/a.png": "ill", "P1/b.png": "ill"}


def test_a_score_is_not_offered_as_the_number_of_a_slice(tmp_path):
    patient_of = save_patients(tmp_path, "A{patient}B_2020/{view}.png")
    table = {"patient": [f"A{number}B" for number in PATIENTS], "date": "May", "score": [1, 2] * 6}
    save_table(tmp_path, table | {"class": diagnoses(PATIENTS)})
    paste_first(tmp_path)
    assert classes_in(tmp_path) == true_classes(patient_of)


def test_an_images_blank_row_does_not_contradict_its_other_row(tmp_path):
    save_images(tmp_path, "a.png", "b.png")
    (tmp_path / "labels.csv").write_text("filename,class\na.png,\na.png,x\nb.png,y")
    assert classes_in(tmp_path) == {"a.png": "x", "b.png": "y"}


def test_numbered_folders_with_a_row_each_are_no_classes(tmp_path):
    patient_of = save_patients(tmp_path, "{patient}/{view}.png")
    save_table(tmp_path, {"Proband": SHUFFLED, "histology": diagnoses(SHUFFLED)})
    paste_first(tmp_path)
    assert classes_in(tmp_path) == true_classes(patient_of)


def test_a_blank_cell_does_not_contradict_a_filled_one(tmp_path):
    patient_of = save_patients(tmp_path, "images/{patient}_{side}.png")
    table = {"record_id": SHUFFLED * 2, "redcap_event_name": ["baseline"] * 12 + ["later"] * 12}
    save_table(tmp_path, table | {"diagnosis": diagnoses(SHUFFLED) + [""] * 12})
    paste_first(tmp_path)
    assert classes_in(tmp_path) == true_classes(patient_of)
    assert {path: int(row.patient) for path, row in images_in(tmp_path).items()} == patient_of


@pytest.mark.parametrize("header", ["filename", "scan_id"])
def test_ids_that_disagree_ask(tmp_path, header):
    save_images(tmp_path, "P1/a.png", "P2/b.png")
    save_table(tmp_path, {header: ["a", "b"], "patient": ["P2", "P1"], "class": ["x", "y"]})
    with pytest.raises(OpenQuestionError, match="IDs disagree"):
        classes_in(tmp_path)


def test_a_table_of_patients_that_matches_nothing_is_not_ignored(tmp_path):
    save_pairs(tmp_path, [LABELS] * 2)
    save_table(tmp_path, {"accession": ["x", "y"], "patient": ["ann", "ann"]})
    follow_advice(tmp_path, "labels.csv")
    assert re.search("unused tables.*labels.csv", to_yaml(describe(tmp_path)))


def test_a_fault_behind_the_join_is_named(tmp_path):
    save_patients(tmp_path, "{patient}.png")
    save_table(tmp_path, {"id": PATIENTS, "target": [17 * number for number in SHUFFLED]})
    with pytest.raises(InputError, match="regression"):
        describe_folder(tmp_path)


def test_numbered_tables_keep_their_parts(tmp_path):
    save_images(tmp_path, "1.png", "2.png")
    (tmp_path / "train.csv").write_text("image,class\n1,a")
    (tmp_path / "test.csv").write_text("image,class\n2,b")
    paste_first(tmp_path)
    paste_first(tmp_path)
    assert [row.part for row in images_in(tmp_path).values()] == ["train", "test"]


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
    paste_first(tmp_path)
    assert {path: row.labels["effusion"] for path, row in images_in(tmp_path).items()} == effusions


def test_mammograms_keep_their_cancers(tmp_path):
    """As in RSNA's challenge, a row is an image's, whose name starts with its patient."""
    table = pd.DataFrame({"image_id": range(462_822_612, 462_822_636)})
    table["patient_id"] = 10_000 + table.index // 4
    table["cancer"] = [1, 1] + [0] * 22
    paths = [f"{row.patient_id}_{row.image_id}.png" for row in table.itertuples()]
    save_images(tmp_path, *paths)
    save_table(tmp_path, table)
    paste_first(tmp_path)
    images = images_in(tmp_path)
    assert [images[path].labels["cancer"] for path in paths] == table["cancer"].tolist()
    assert len({row.patient for row in images.values()}) == 6


def test_rows_that_nothing_assigns_to_a_patients_images_are_refused(tmp_path):
    save_images(tmp_path, "p1/a.png", "p1/b.png", "p2/a.png", "p2/b.png")
    (tmp_path / "labels.csv").write_text("patient,class\np1,well\np1,ill\np2,well")
    with pytest.raises(InputError, match="rows of p1 differ in class"):
        classes_in(tmp_path)


def test_an_image_whose_rows_disagree_has_an_unknown_finding(tmp_path):
    save_images(tmp_path, "p1.png", "p2.png")
    (tmp_path / "labels.csv").write_text("patient,mass,edema\np1,0,\np1,1,1\np2,1,")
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
    paste_first(tmp_path)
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
    paste(tmp_path, "join_by: {train.csv: 'id in train/, val/'}")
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
    follow_advice(tmp_path, "repeats like a patient's ID")
    images = images_in(tmp_path).values()
    assert {row.case: int(row.patient) for row in images} == dict(
        zip(names, table[header], strict=True)
    )
    assert not any(row.site for row in images)


def test_a_misspelled_patient_column_is_refused(tmp_path):
    save_labelled(tmp_path, {"class": "ab", "record_id": "11"})
    with pytest.raises(InputError, match="record_id"):
        describe(tmp_path, patient_column="recordid")


@pytest.mark.parametrize("layout", [*LAYOUTS[:2], *LAYOUTS[3:-1]])
def test_the_first_offered_line_settles_a_counter_beside_the_patient(tmp_path, layout):
    patient_of = save_patients(tmp_path, layout)
    save_table(tmp_path, {"ID": PATIENTS, "patient_id": SHUFFLED, "diagnosis": diagnoses(SHUFFLED)})
    paste_first(tmp_path)
    assert classes_in(tmp_path) == true_classes(patient_of)


@pytest.mark.parametrize(
    ("columns", "line"),
    [
        ({"ID": PATIENTS, "patient_id": [f"Patient_{number:03}" for number in SHUFFLED]}, ""),
        ({"ID": PATIENTS, "patient_id": SHUFFLED}, "join_by: {labels.csv: Patient_ID}"),
    ],
)
def test_a_clear_join_is_used_and_printed(tmp_path, columns, line):
    patient_of = save_patients(tmp_path, "patient_{patient:03}/left.png")
    save_table(tmp_path, columns | {"diagnosis": diagnoses(SHUFFLED)})
    (tmp_path / "quorum.yaml").write_text(line or "{}")
    text = to_yaml(describe(tmp_path))
    example = f"patient_001/left.png to '.*1' in line {SHUFFLED.index(1) + 2}"
    assert re.search(f"by patient_id.*: 12 of 12 cases to 12 of 12 rows, such as {example}", text)
    (tmp_path / "quorum.yaml").write_text(text)
    assert classes_in(tmp_path) == true_classes(patient_of)


def test_a_files_name_overrules_a_counter_that_is_called_image(tmp_path):
    patient_of = save_patients(tmp_path, "{patient}.png")
    files = [f"{patient}.png" for patient in SHUFFLED]
    save_table(tmp_path, {"image": PATIENTS, "filename": files, "class": diagnoses(SHUFFLED)})
    assert classes_in(tmp_path) == true_classes(patient_of)
    assert "joined by filename" in to_yaml(describe(tmp_path))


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
        paste_first(tmp_path)
    assert classes_in(tmp_path) == dict(zip(paths, "abcd", strict=True))


def test_two_tables_that_disagree_are_refused(tmp_path):
    save_images(tmp_path, "p1/scan.png", "p2/scan.png")
    (tmp_path / "draft.csv").write_text("patient,diagnosis\np1,a\np2,a")
    (tmp_path / "final.csv").write_text("patient,diagnosis\np1,A\np2,b")
    follow_advice(tmp_path, "disagree: the diagnosis of p2")
    assert classes_in(tmp_path)["p2/scan.png"] == "b"
    assert "unused tables: 1, such as draft.csv" in to_yaml(describe(tmp_path))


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
    paths = [f"patient{number // 2}/{'xy'[number % 2]}.png" for number in range(4)]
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


@pytest.mark.parametrize("header", ["Year + Number", "ID (0 = unknown)"])
def test_the_line_works_for_a_header_with_a_plus_or_an_equals_sign(tmp_path, header):
    save_images(tmp_path, "1.png", "2.png")
    save_table(tmp_path, {header: [2, 1], "class": ["b", "a"]})
    follow_advice(tmp_path, "which row")
    assert {case.name: case.category for case in describe(tmp_path).cases} == {"1": "a", "2": "b"}


def test_a_participant_of_bids_has_one_class_in_all_sessions(tmp_path):
    for number, (subject, session) in enumerate(["11", "12", "21", "22"]):
        name = f"sub-{subject}_ses-{session}_T1w.nii.gz"
        save(tmp_path / f"sub-{subject}/ses-{session}/anat/{name}", LABELS + number)
    (tmp_path / "dataset_description.json").write_text("{}")
    (tmp_path / "participants.tsv").write_text("participant_id\tgroup\nsub-1\ta\nsub-2\tb")
    assert list(classes_in(tmp_path).values()) == list("aabb")
