"""`quorum read` on several patients."""

import shutil

import pytest
from chest_factory import write_chest
from cohort_factory import write_chest_series

from quorum.chest.series.patient_files import has_several_patients, split_by_patient
from quorum.chest.series.survey import survey
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum_ct_reader.read_scan import read_scan
from quorum_ct_reader.settings import ReadingConfig


@pytest.fixture
def scans(tmp_path):
    """Two patients, of whom the second has two visits, and an ID that is no folder's name."""
    folder = tmp_path / "scans"
    write_chest_series(folder / "a", patient_id="P1", series_uid="2.25.1")
    write_chest_series(folder / "b", patient_id="../P2", series_uid="2.25.2")
    write_chest_series(folder / "c", patient_id="../P2", series_uid="2.25.3", date="20250101")
    return folder


@pytest.mark.slow
def test_each_patient_gets_a_folder_and_a_failed_one_is_named(scans, capsys):
    write_chest_series(scans / "mr", patient_id="P0", series_uid="2.25.4", Modality="MR")
    (scans / "cut.zip").write_bytes(b"PK\x03\x04")
    out = scans / "out"
    read_scan(image=scans, out_folder=out, config=ReadingConfig(), threads=1)

    assert "Not read: P0, cut.zip." in capsys.readouterr().out
    patients = read_table(out / "patients.csv", "read_patients").set_index("patient_id")
    assert patients["error"].dropna().index.tolist() == ["P0", "cut.zip"]
    assert len(list(out.glob("*/report.html"))) == 2
    findings = read_table(out / "findings.csv", "patient_findings")
    for patient, newest in {"P1": "2.25.1", "../P2": "2.25.3"}.items():
        details = read_table(out / patients["folder"][patient] / "details.csv", "scan_findings")
        assert set(details["series_uid"]) == {newest}
        assert (findings["patient_id"] == patient).sum() == len(details)
    assert set(split_by_patient(survey(scans))) == set(patients.index), "outputs are no patients"


def test_what_belongs_to_one_patient_is_refused_also_for_an_archive(scans, tmp_path):
    shutil.make_archive(scans, "zip", scans)
    with pytest.raises(InputError, match="several patients"):
        read_scan(image=tmp_path / "scans.zip", previous=[scans / "a"], config=ReadingConfig())


def test_a_damaged_volume_is_a_patient_too(tmp_path):
    write_chest(tmp_path / "a.nii")
    (tmp_path / "b.nii.gz").write_bytes(b"cut off")
    assert has_several_patients(tmp_path)
    assert list(split_by_patient(survey(tmp_path))) == ["a.nii", "b.nii.gz"]
