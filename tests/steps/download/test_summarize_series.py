"""summarize_series: one table of all series, without losses or duplicates."""

import pytest
from image_tables import fill_rows

from quorum.core.errors import InputError
from quorum.core.tables import read_table, write_table
from scripts.download.summarize_series import summarize_series


def write_issues(path, rows):
    rows = [{"decision": "accepted", **row} for row in rows]
    write_table(fill_rows("issues", rows), path, "issues")
    return path


def run_summarize_series(tmp_path, *parts):
    """Run the step on one table per list of rows, and return the joint table."""
    paths = [write_issues(tmp_path / f"{k}.csv", rows) for k, rows in enumerate(parts)]
    out = tmp_path / "series.csv"
    summarize_series(issues=paths, out_series=out)
    return read_table(out, "issues")


def test_all_shards_are_one_table_sorted_by_patient(tmp_path):
    series = run_summarize_series(
        tmp_path,
        [{"series_uid": "1.3", "patient_id": "C"}],
        [],
        [
            {"series_uid": "1.2", "patient_id": "B", "decision": "excluded"},
            {"series_uid": "1.1", "patient_id": "A"},
        ],
    )
    assert series["series_uid"].tolist() == ["1.1", "1.2", "1.3"]
    assert series["decision"].tolist() == ["accepted", "excluded", "accepted"]


def test_no_series_at_all_is_an_empty_table(tmp_path):
    assert run_summarize_series(tmp_path, [], []).empty


def test_a_series_in_two_shards_is_refused(tmp_path):
    row = {"series_uid": "1.1", "patient_id": "A"}
    with pytest.raises(InputError, match=r"1\.1 is in two shards"):
        run_summarize_series(tmp_path, [row], [row])


def summarize_local_copy(tmp_path, file_uids):
    """Summarize a copy with a file per UID given. Of three known series, only 1.1 was checked."""
    result = {"series_uid": "1.1", "patient_id": "A", "decision": "partial"}
    files = [
        {"images_uid": uid, "series_uid": uid, "kind": "dicom", "data_kind": "scan"}
        for uid in file_uids
    ]
    series = [
        {"series_uid": uid, "patient_id": patient_id, "num_instances": 140}
        for uid, patient_id in {"1.1": "A", "1.2": "B", "1.3": "C"}.items()
    ]
    write_table(fill_rows("files", files), tmp_path / "files.csv", "files")
    write_table(fill_rows("series", series), tmp_path / "series.csv", "series")
    summarize_series(
        issues=[write_issues(tmp_path / "0.csv", [result])],
        files=tmp_path / "files.csv",
        series=tmp_path / "series.csv",
        out_series=tmp_path / "all.csv",
    )
    return read_table(tmp_path / "all.csv", "issues").set_index("series_uid")


def test_a_local_series_that_was_not_selected_is_listed_with_its_slice_count(tmp_path):
    series = summarize_local_copy(tmp_path, ["1.1", "1.2", "1.2"])
    assert series["decision"].to_dict() == {"1.1": "partial", "1.2": "not selected"}
    assert series["reason"]["1.2"].endswith("2 of its 140 slices found")


def test_no_local_series_is_added_if_all_were_selected(tmp_path):
    assert summarize_local_copy(tmp_path, ["1.1"])["decision"].tolist() == ["partial"]
