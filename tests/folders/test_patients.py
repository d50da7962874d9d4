"""One patient is never on both sides of a split, whatever the layout or the spelling."""

import json
import unicodedata
from collections import defaultdict

import pytest
from dicom_factory import write_series
from labelled_folders import ORGAN, SLICE, ct, describe, follow_advice, photo, save

from quorum.core.errors import InputError
from quorum.data.datasets.folder import FolderSource
from quorum.folders.description import describe_folder
from quorum.folders.file_table import FolderQuery
from quorum.folders.files.listing import list_files
from quorum.folders.files.patient_names import patients_in_names
from quorum.folders.summary import final_rows, summarize
from quorum.names.spellings import person_key

PATTERNS = {"images": "images/**/{case}.png", "masks": "masks/**/{case}.png"}
PEOPLE = ["ann", "bob", "eve", "ida", "joe", "max"]


def save_cases(root, stems, seeds=None):
    """Write an image and a mask for each stem. One with `{}` says where their folders are."""
    for stem, seed in zip(stems, seeds or range(len(stems)), strict=True):
        path = stem if "{}" in stem else "{}/" + stem
        save(root / f"{path.format('images')}.png", photo(seed))
        save(root / f"{path.format('masks')}.png", ORGAN[SLICE])


def save_table(root, header, rows):
    (root / "meta.csv").write_text("\n".join([header, *map(",".join, rows)]), encoding="utf-8")


def groups_of(description):
    """Return the names of each patient's cases."""
    groups = defaultdict(list)
    for case in description.cases:
        groups[case.patient].append(case.name)
    return sorted(map(sorted, groups.values()))


def parts_in(root):
    samples = FolderSource(kind="folder", root=str(root)).list_samples({})
    return {sample.sample_id: sample.published_part for sample in samples if not sample.dropped}


@pytest.mark.parametrize(
    "spellings",
    [
        ["P10", "p10", "P010", "P 10", "p-10", "P_10\u00a0", "\uff30\uff11\uff10", "P10\u200b"],
        ["10", "10.0", "010", " 10", "10,0"],
        ["M\u00fcller", unicodedata.normalize("NFD", "M\u00dcLLER")],
    ],
)
def test_spellings_of_one_patient(spellings):
    assert len(set(map(person_key, spellings))) == 1


def test_similar_ids_are_other_patients():
    ids = ["1_21", "12_1", "121", "1.1", "1.10", "P1", "P10", "P100", "Q1", "10", "100", "-", "."]
    assert len(set(map(person_key, ids))) == len(ids)


@pytest.mark.parametrize(
    "form",
    [
        "patient{p:02}_slice{k}",
        "Patient {p} {k}",
        "scan{k}_P{p}",
        "P{p}{letter}",
        "A{p}_{side}_CC",
        "{side}_{p:03}",
        "A{p}_2019-0{k}-1{k}",
        "A{p}_img{k}",
        "A{p}_{letter}",
        "{name}_{side}",
        "{name}_slice{k}",
        "{name}_2019-0{k}-1{k}",
        "{p:04}_axial_{k}",
        "ID{p}.{k}",
    ],
)
def test_names_show_their_patient(form):
    truth = {
        form.format(p=p, k=k, letter=" ab"[k], side=["", "OD", "OS"][k], name=PEOPLE[p]): p
        for p in range(6)
        for k in (1, 2)
    }
    found = patients_in_names(truth)
    assert len({(found[name], p) for name, p in truth.items()}) == len(set(found.values())) == 6


def test_numbers_that_only_look_like_dates_join_no_patients():
    assert not patients_in_names([f"CT_{20190100 + number}" for number in range(60)])


@pytest.mark.parametrize("form", ["ISIC_00{p}{k}", "site{p}_img{k}", "benign ({p}{k})", "{p}{k}"])
def test_other_names_show_none(form):
    assert not patients_in_names([form.format(p=p, k=k) for p in range(8) for k in (1, 2)])


@pytest.mark.parametrize("settings", [{}, PATTERNS])
def test_two_ways_of_naming_in_one_folder(tmp_path, settings):
    names = [["Patient01_a", "patient1_b"], ["X7_left", "x07_right"], ["X8_left", "X8_right"]]
    save_cases(tmp_path, [name for pair in names for name in pair])
    assert groups_of(describe(tmp_path, **settings)) == names
    assert len(groups_of(describe(tmp_path, **settings, patients_from="cases"))) == 6


def test_folders_of_patients_count_if_the_patterns_pass_over_them(tmp_path):
    save_cases(tmp_path, ["P001/a", "P001/b", "P002_visit1/c", "p002_visit2/d"])
    assert groups_of(describe(tmp_path, **PATTERNS)) == [["a", "b"], ["c", "d"]]


@pytest.mark.parametrize(("choice", "num_patients"), [(0, 6), (1, 12)])
def test_many_unexplained_folders_are_asked_about(tmp_path, choice, num_patients):
    save_cases(tmp_path, [f"{name}/{name[::-1]}{end}" for name in PEOPLE for end in "xy"])
    line = json.dumps(PATTERNS)
    (tmp_path / "quorum.yaml").write_text(line)
    follow_advice(tmp_path, "6 folders", choice)
    assert len(groups_of(describe(tmp_path, **PATTERNS))) == num_patients


@pytest.mark.parametrize(("choice", "num_patients"), [(0, 6), (1, 30)])
def test_a_column_of_records_is_asked_about(tmp_path, choice, num_patients):
    names = [f"{name}{letter}" for name in PEOPLE for letter in "abcde"]
    save_cases(tmp_path, names)
    rows = [(f"{name}.png", f"R{k // 5}", str(k % 15)) for k, name in enumerate(names)]
    save_table(tmp_path, "image,record_id,slice_no", rows)
    follow_advice(tmp_path, "record_id repeats", choice)
    assert len(groups_of(describe(tmp_path))) == num_patients


@pytest.mark.parametrize("has_masks", [False, True])
def test_a_tables_spellings_are_one_patient_and_an_unnamed_case_is_excluded(tmp_path, has_masks):
    save_cases(tmp_path, "abcdef")
    patients = ["P10", "p010", "7", "7.0", "n/a", ""]
    rows = [
        (f"images/{n}.png", p, f"masks/{n}.png") for n, p in zip("abcdef", patients, strict=True)
    ]
    header = ["image", "patient", "mask"][: 2 + has_masks]
    save_table(tmp_path, ",".join(header), [row[: len(header)] for row in rows])
    description = describe_folder(tmp_path)
    assert groups_of(description) == [["a", "b"], ["c", "d"]]
    assert [case.name for case in description.excluded] == ["e", "f"]


def test_a_table_joins_the_patients_of_a_wildcard(tmp_path):
    save_cases(tmp_path, ["x/a", "y/b", "z/c"])
    save_table(tmp_path, "case,MRN", [("a", "7"), ("b", "007"), ("c", "8")])
    patterns = {key: text.replace("**", "{patient}") for key, text in PATTERNS.items()}
    assert groups_of(describe(tmp_path, **patterns)) == [["a", "b"], ["c"]]


DOE = {"PatientName": "Doe^Jane", "PatientBirthDate": "19500102"}


@pytest.mark.parametrize(
    ("folders", "headers", "pattern"),
    [
        ("xyz", [{"PatientID": "ab01"}, {"PatientID": "AB1"}], None),
        ("xyz", [{"PatientID": "A"}, {"PatientID": "A"}], "{patient}/*.dcm"),
        ("xyz", [{"PatientID": "A", **DOE}, {"PatientID": "B", **DOE}], None),
        (
            ["patient1/x", "patient1/y", "patient2/x"],
            [{"PatientID": "A"}, {"PatientID": "B"}],
            None,
        ),
    ],
)
def test_dicom_headers_and_folders_both_count(tmp_path, folders, headers, pattern):
    other = {"PatientID": "C", "PatientName": "Roe^Ann", "PatientBirthDate": "19600102"}
    for k, (folder, header) in enumerate(zip(folders, [*headers, other], strict=True)):
        write_series(tmp_path / folder, range(8), ct(k), SeriesInstanceUID=f"1.2.{k}", **header)
    query = FolderQuery(tmp_path, FolderSource(kind="folder", images=pattern))
    patient_of = {row.series: row.patient for row in list_files(query).rows}
    assert patient_of["1.2.0"] == patient_of["1.2.1"] != patient_of["1.2.2"]


@pytest.mark.parametrize(
    "names",
    [
        ("P10_slice1", "P11_slice1", "p10_slice2"),
        ("patient1", "patient2", "patient01"),
        (f"a.rf.{1:032}", f"b.rf.{2:032}", f"a.rf.{3:032}"),
    ],
)
@pytest.mark.parametrize(("choice", "num_trained"), [(0, 1), (1, 2)])
def test_a_patient_in_training_and_test_is_asked_about(tmp_path, names, choice, num_trained):
    parts = ["train", "train", "test"]
    save_cases(tmp_path, [f"{part}/{{}}/{name}" for part, name in zip(parts, names, strict=True)])
    follow_advice(tmp_path, "1 patients in several parts", choice)
    parts = parts_in(tmp_path)
    assert (parts[names[1]], parts[names[2]], len(parts)) == ("train", "test", num_trained + 1)


def test_parts_that_number_their_files_anew_need_no_question(tmp_path):
    stems = [f"{part}/{{}}/case00{k}" for part in ("train", "test") for k in range(3)]
    save_cases(tmp_path, stems)
    assert len(groups_of(describe(tmp_path))) == len(parts_in(tmp_path)) == 6


def test_a_patient_with_a_duplicate_of_a_test_image_is_left_out_of_training(tmp_path):
    stems = ["train/{}/p1_a", "train/{}/p1_b", "train/{}/p2_a", "test/{}/p3_a"]
    save_cases(tmp_path, stems, seeds=[0, 1, 2, 0])
    assert parts_in(tmp_path) == {"p2_a": "train", "p3_a": "test"}
    description = describe(tmp_path)
    assert {row.case for row in final_rows(description) if row.reason} == {"p1_a", "p1_b"}
    assert "left out of a study: 2 cases" in str(summarize(description))
    (tmp_path / "quorum.yaml").write_text("joins_copies: false")
    assert len(parts_in(tmp_path)) == 4


def save_folds(root, *folds):
    everyone = {name for fold in folds for name in fold}
    content = [{"train": sorted(everyone - set(fold)), "val": fold} for fold in folds]
    (root / "splits_final.json").write_text(json.dumps(content))


def test_a_file_of_folds_may_spell_differently_and_keeps_no_duplicates_apart(tmp_path):
    save_cases(tmp_path, ["P1", "P2", "P3"], seeds=[0, 1, 0])
    save_folds(tmp_path, ["p01"], ["P2", "P3"])
    assert parts_in(tmp_path) == {"P1": "fold0", "P2": "fold1"}


def test_a_file_of_folds_with_two_spellings_of_a_patient_is_refused(tmp_path):
    save_cases(tmp_path, ["P1_a", "p1_b", "P2_a"])
    save_folds(tmp_path, ["P1"], ["p1", "P2"])
    with pytest.raises(InputError, match="spelled P1"):
        parts_in(tmp_path)
