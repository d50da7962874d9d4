"""Which study of an export is the earlier scan, and what is said about it."""

import pytest
from cohort_factory import write_chest_series

import quorum
from quorum_ct_reader.outputs.page import write_report

pytestmark = pytest.mark.slow


def test_a_cd_named_twice_is_compared_with_its_older_study(tmp_path):
    write_chest_series(tmp_path / "old", patient_id="P1", series_uid="2.25.1", date="20230101")
    write_chest_series(tmp_path / "new", patient_id="P1", series_uid="2.25.2", date="20240101")
    reading = quorum.read_scan(tmp_path, previous=tmp_path, same_patient=True)
    compared = [record.examination.series_uid for record in reading.follow_up.records]
    assert compared == ["2.25.1", "2.25.2"]
    assert "About the earlier scan of 2023-01-01: There are 2 series" in " ".join(
        reading.limitations
    )
    write_report(tmp_path / "report.html", reading)
    assert "2023-01-01" in (tmp_path / "report.html").read_text("utf-8")
    assert "2023-01-01" not in (tmp_path / "share/report.html").read_text("utf-8")


def test_a_series_compared_with_itself_is_called_so(tmp_path):
    write_chest_series(tmp_path / "scan", patient_id="P1", series_uid="2.25.1")
    reading = quorum.read_scan(tmp_path, previous=tmp_path, same_patient=True)
    assert "the same images as the current scan" in " ".join(reading.limitations)


def test_a_scan_of_the_same_date_is_no_evidence_of_stability(tmp_path):
    write_chest_series(
        tmp_path / "old", patient_id="P1", series_uid="2.25.1", slices=slice(1, None)
    )
    write_chest_series(tmp_path / "new", patient_id="P1", series_uid="2.25.2")
    reading = quorum.read_scan(tmp_path / "new", previous=tmp_path / "old", same_patient=True)
    assert "the same date as the current scan" in " ".join(reading.limitations)
