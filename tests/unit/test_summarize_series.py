"""summarize_series: one table of all series, without losses or duplicates."""

import pytest
import summarize_series
from image_tables import fill_rows

from quorum.core.errors import InputError
from quorum.core.tables import read_table, write_table


def write_findings(path, rows):
    rows = [{"decision": "accepted", **row} for row in rows]
    write_table(fill_rows("findings", rows), path, "findings", {})
    return path


def run(tmp_path, *parts):
    paths = [write_findings(tmp_path / f"{k}.csv", rows) for k, rows in enumerate(parts)]
    out = tmp_path / "series.csv"
    summarize_series.main([str(w) for w in ["--findings", *paths, "--out-series", out]])
    return read_table(out, "findings")


def test_all_shards_are_one_table_sorted_by_patient(tmp_path):
    series = run(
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
    assert run(tmp_path, [], []).empty


def test_a_series_in_two_shards_is_refused(tmp_path):
    row = {"series_uid": "1.1", "patient_id": "A"}
    with pytest.raises(InputError, match=r"1\.1 is in two shards"):
        run(tmp_path, [row], [row])


def test_every_local_series_is_listed(tmp_path):
    """Of two series in the user's folder, one has a selected nodule; the other wasn't checked."""
    checked = write_findings(
        tmp_path / "0.csv", [{"series_uid": "1.1", "patient_id": "A", "decision": "partial"}]
    )
    names = {"kind": "dicom", "data_kind": "scan"}
    files = [{"images_uid": u, "series_uid": u, **names} for u in ["1.1", "1.2", "1.2"]]
    known = [{"series_uid": u, "patient_id": p, "num_instances": 140} for u, p in
             (("1.1", "A"), ("1.2", "B"), ("1.3", "C"))]  # fmt: skip
    for table, rows in (("files", files), ("series", known)):
        write_table(fill_rows(table, rows), tmp_path / f"{table}.csv", table, {})
    flags = {
        "findings": checked,
        "files": tmp_path / "files.csv",
        "series": tmp_path / "series.csv",
    }
    flags["out-series"] = tmp_path / "all.csv"
    summarize_series.main([str(w) for name, path in flags.items() for w in (f"--{name}", path)])
    series = read_table(tmp_path / "all.csv", "findings").set_index("series_uid")
    assert series["decision"].to_dict() == {"1.1": "partial", "1.2": "not selected"}
    assert series["reason"]["1.2"].endswith("2 of its 140 slices found")
    # None is left over if all were selected.
    write_table(fill_rows("files", files[:1]), flags["files"], "files", {})
    summarize_series.main([str(w) for name, path in flags.items() for w in (f"--{name}", path)])
    assert read_table(tmp_path / "all.csv", "findings")["decision"].tolist() == ["partial"]
