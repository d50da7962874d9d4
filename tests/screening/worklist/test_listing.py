"""Listing a cohort: every series gets a row, and new scans cost only themselves."""

import functools
import shutil
from pathlib import Path

import pandas as pd
import pytest
import SimpleITK as sitk
from chest_factory import write_chest
from cohort_factory import write_chest_series
from dicom_factory import write_series

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.screening.series.patient_files import has_several_patients, patient_of
from quorum.screening.worklist import folder_survey
from quorum.screening.worklist.listing import read_series_uids
from quorum.screening.worklist.shards import ShardAssignment
from quorum.steps.ct_reader.list_scans import list_scans

THIN_UID = "2.25.11"
THICK_UID = "2.25.12"
FOLLOW_UP_UID = "2.25.13"
OTHER_PATIENTS_UID = "2.25.21"
# Listing opens every file, so a series has only the chest's middle slices.
write_short_series = functools.partial(write_chest_series, slices=slice(18, 23))


@pytest.fixture(scope="module")
def original_scans(tmp_path_factory) -> Path:
    """P1 has a study of two series, in folders apart, and a follow-up. P2 has one series."""
    folder = tmp_path_factory.mktemp("scans")
    write_short_series(folder / "a", patient_id="P1", series_uid=THIN_UID)
    write_short_series(folder / "b", patient_id="P1", series_uid=THICK_UID, SliceThickness=7)
    write_short_series(folder / "c", patient_id="P1", series_uid=FOLLOW_UP_UID, date="20250101")
    write_short_series(folder / "d", patient_id="P2", series_uid=OTHER_PATIENTS_UID)
    return folder


@pytest.fixture
def scans(original_scans, tmp_path) -> Path:
    """A copy that a test may change."""
    return shutil.copytree(original_scans, tmp_path / "scans")


def list_folder(scans: Path, series: Path | None = None) -> tuple[pd.DataFrame, ShardAssignment]:
    """Run list_scans with outputs beside the folder; return its series by UID, and its shards."""
    out = scans.parent / "list_scans"
    list_scans(
        folder=scans,
        series=series,
        kept=out,
        out_series=out / "series.parquet",
        out_unused=out / "unused.csv",
        out_assignment=out / "assignment.json",
    )
    table = read_table(out / "series.parquet", "listed_series")
    return table.set_index("series_uid"), ShardAssignment.read(out / "assignment.json")


def test_each_study_is_read_once_and_only_several_dates_make_a_timeline(scans):
    series, shards = list_folder(scans)
    assert series["status"].to_dict() == {
        THIN_UID: "chosen",
        THICK_UID: "not chosen",
        FOLLOW_UP_UID: "chosen",
        OTHER_PATIENTS_UID: "chosen",
    }
    assert series["reason"].notna().all()
    assert len(shards.shard_by_scan_id) == 3, "the chosen series"
    assert len(shards.shard_by_timeline_id) == 1, "only P1 has two dates"


def test_a_new_scan_opens_only_its_own_files_and_changes_no_other_shard(scans, monkeypatch):
    _, before = list_folder(scans)
    new_files = write_short_series(scans / "0", patient_id="P0", series_uid="2.25.1")
    identified = []
    surveyed = []
    survey_files = folder_survey.survey_files

    def note_identified(path):
        identified.append(path)
        return patient_of(path)

    def note_surveyed(folder, paths):
        surveyed.extend(folder / path for path in paths)
        return survey_files(folder, paths)

    monkeypatch.setattr(folder_survey, "patient_of", note_identified)
    monkeypatch.setattr(folder_survey, "survey_files", note_surveyed)
    _, after = list_folder(scans)

    assert set(identified) == set(surveyed) == set(new_files)
    # A proper subset: each earlier scan keeps its shard.
    assert before.shard_by_scan_id.items() < after.shard_by_scan_id.items()
    assert len(after.scan_shards) == len(before.scan_shards) + 1
    assert after.shard_by_timeline_id == before.shard_by_timeline_id


def test_a_changed_scan_is_read_again_with_its_timeline_and_a_removed_one_is_dropped(scans):
    series_before, before = list_folder(scans)
    next((scans / "c").iterdir()).touch()  # a file of P1's follow-up gets a new time
    shutil.rmtree(scans / "d")  # P2
    series, after = list_folder(scans)

    # A scan is read again if it has a new id.
    assert series["scan_id"][THIN_UID] == series_before["scan_id"][THIN_UID]
    assert series["scan_id"][FOLLOW_UP_UID] not in before.shard_by_scan_id
    assert OTHER_PATIENTS_UID not in series.index
    assert len(after.shard_by_scan_id) == 2  # P1's thin series and follow-up
    assert after.patient_shards != before.patient_shards  # P1's timeline has a new shard


def test_a_series_in_an_archive_is_chosen_and_damaged_scans_are_listed_as_unusable(scans):
    shutil.make_archive(str(scans / "cd"), "zip", scans / "d")
    shutil.rmtree(scans / "d")
    (scans / "broken.zip").write_bytes((scans / "cd.zip").read_bytes()[:1000])
    for path in write_short_series(scans / "cut", patient_id="P3", series_uid="2.25.31"):
        path.write_bytes(path.read_bytes()[:-100])
    series, _ = list_folder(scans)

    assert series.loc[OTHER_PATIENTS_UID, ["status", "location"]].tolist() == ["chosen", "cd.zip"]
    # What is too damaged to be a series is listed under its location instead of a UID.
    assert series["status"]["broken.zip"] == "unusable"
    assert series.loc["cut", ["status", "patient_id"]].tolist() == ["unusable", "P3"]


def test_a_list_of_uids_overrules_the_choice_and_a_missing_series_gets_a_row(scans, tmp_path):
    (tmp_path / "list.txt").write_text(f"{THICK_UID}\n2.25.404\n")
    series, _ = list_folder(scans, series=tmp_path / "list.txt")
    assert series.index[series["status"] == "chosen"].tolist() == [THICK_UID]
    assert series["reason"]["2.25.404"] == "it isn't in the folder"


@pytest.mark.parametrize(
    "text",
    [
        "1.2.3.4.5\n\n1.2.3.4.6\n1.2.3.4.5\n",
        "manifestVersion=3.0\nListOfSeriesToDownload=\n1.2.3.4.5\n1.2.3.4.6\n",
        "StudyInstanceUID,SeriesInstanceUID\n1.2.3.4.9,1.2.3.4.5\n1.2.3.4.9,1.2.3.4.6\n",
    ],
)
def test_series_uids_are_read_from_plain_text_a_tcia_manifest_or_a_csv(text, tmp_path):
    (tmp_path / "list").write_text(text)
    assert read_series_uids(tmp_path / "list") == ["1.2.3.4.5", "1.2.3.4.6"]


def test_a_folder_without_series_is_an_error(tmp_path):
    (tmp_path / "scans").mkdir()
    (tmp_path / "scans" / "notes.txt").write_text("nothing")
    with pytest.raises(InputError, match="contains no series"):
        list_folder(tmp_path / "scans")


def test_a_ct_with_its_mask_is_no_cohort(tmp_path):
    write_chest(tmp_path / "ct.nii")
    sitk.WriteImage(sitk.ReadImage(tmp_path / "ct.nii") > 0, tmp_path / "mask.nii")
    assert not has_several_patients(tmp_path)
    write_chest(tmp_path / "other_ct.nii")
    assert has_several_patients(tmp_path)


def test_studies_without_a_patient_id_are_a_cohort(tmp_path):
    write_short_series(tmp_path / "a", patient_id="", series_uid="2.25.1", date="20230101")
    assert not has_several_patients(tmp_path)
    write_short_series(tmp_path / "b", patient_id="", series_uid="2.25.2", date="20240101")
    assert has_several_patients(tmp_path)


def test_a_folder_of_several_patients_is_told_from_several_series_of_one(scans):
    assert has_several_patients(scans)
    shutil.rmtree(scans / "d")
    assert not has_several_patients(scans)


def test_patients_who_share_a_series_uid_or_an_id_are_all_read(tmp_path):
    for folder, patient_id in {"a": "P1", "b": "ANON", "c": "ANON"}.items():
        write_series(
            tmp_path / "scans" / folder, [0, 2, 4], PatientID=patient_id, PatientName=folder
        )
    series, shards = list_folder(tmp_path / "scans")
    assert series.index.is_unique
    assert series["patient_id"].tolist() == ["P1", "ANON+1", "ANON+2"]
    assert len(shards.shard_by_scan_id) == 3


@pytest.mark.parametrize(("intercept", "num_scans"), [(0, 2), (1, 3)])
def test_a_series_in_an_archive_of_several_patients_is_a_copy_only_by_content(
    tmp_path, intercept, num_scans
):
    write_series(tmp_path / "packed", [0, 2], PatientID="P0", SeriesInstanceUID="1.2")
    write_series(tmp_path / "packed" / "more", [0, 2], RescaleIntercept=intercept)
    shutil.make_archive(str(tmp_path / "scans" / "export"), "zip", tmp_path / "packed")
    assert has_several_patients(tmp_path / "scans")
    write_series(tmp_path / "scans" / "loose", [0, 2], RescaleIntercept=0)
    series, shards = list_folder(tmp_path / "scans")
    assert (len(series), len(shards.shard_by_scan_id)) == (3, num_scans)


def test_a_patient_with_only_a_damaged_file_among_those_of_others_has_a_row(tmp_path):
    write_series(tmp_path / "scans", [0, 2])
    (path,) = write_series(tmp_path / "other", [0], PatientID="P2")
    (tmp_path / "scans" / "cut").write_bytes(path.read_bytes()[:-100])
    (tmp_path / "scans" / "P3.rar").touch()
    assert has_several_patients(tmp_path / "scans")
    series, _ = list_folder(tmp_path / "scans")
    assert set(series.query("status == 'unusable'")["patient_id"]) == {"P2", "P3.rar"}
