"""Whatever a hospital exports is read with the nodule at its place, or refused with the reason."""

import datetime
import gc
import math
import re
from pathlib import Path
from unittest import mock

import numpy as np
import pydicom
import pytest
from hospital_exports import (
    EXPORTS,
    LUNG_HU,
    NODULE_LPS_MM,
    NODULE_RADIUS_MM,
    TISSUE_HU,
    chest_volume,
    write_slices,
)

from quorum.chest.series.opening import open_files, open_series
from quorum.chest.series.patient_files import has_several_patients
from quorum.chest.series.survey import survey
from quorum.core.arrays import FloatArray
from quorum.core.errors import Dropped, InputError
from quorum.images.local_files import read_index
from quorum.images.scans import Scan, ScanIndex
from quorum_ct_reader.lungs.extent import limitations_of, lungs_of

pytestmark = pytest.mark.integration

READ = [name for name, export in EXPORTS.items() if not export.refusal]
REFUSED = [name for name, export in EXPORTS.items() if export.refusal]
NODULE_MM3 = 4 / 3 * np.pi * NODULE_RADIUS_MM**3
MORE_ARCHIVES_THAN_ARE_KEPT = 5


def measure_nodule(scan: Scan) -> tuple[FloatArray, float]:
    """Return the centre (LPS) and the volume [mm3] of the tissue where the nodule should be."""
    geometry = scan.geometry
    positions_zyx_mm = np.meshgrid(*[axis.centers_mm for axis in geometry.axes], indexing="ij")
    positions_xyz_mm = np.stack(positions_zyx_mm[::-1], axis=-1)
    points_lps_mm = geometry.origin_lps_mm + positions_xyz_mm @ geometry.direction.T
    is_near = np.linalg.norm(points_lps_mm - NODULE_LPS_MM, axis=-1) < NODULE_RADIUS_MM + 10
    tissue_shares = (scan.voxels[is_near] - LUNG_HU) / (TISSUE_HU - LUNG_HU)
    center_lps_mm = np.average(points_lps_mm[is_near], axis=0, weights=tissue_shares)
    return center_lps_mm, tissue_shares.sum() * np.prod(geometry.spacing_mm)


@pytest.mark.parametrize("name", READ)
def test_an_export_is_read_with_the_nodule_at_its_place(tmp_path, name):
    export = EXPORTS[name]
    scan = open_series(export.write(tmp_path / name))
    assert_remarks_are_as_expected(scan, export)
    is_top_down, _, _ = scan.geometry.canonical_flips()
    assert not is_top_down
    if export.is_geometry_true:
        center_lps_mm, volume_mm3 = measure_nodule(scan)
        assert center_lps_mm == pytest.approx(NODULE_LPS_MM, abs=0.3)
        assert volume_mm3 == pytest.approx(NODULE_MM3, rel=0.06)


def assert_remarks_are_as_expected(scan: Scan, export):
    """Check that a scan's remarks have all phrases of `export.says`, and are empty without any."""
    remarks = " ".join([*scan.remarks, scan.repairs or ""]).strip()
    assert [phrase for phrase in export.says if phrase not in remarks] == [], remarks
    assert bool(remarks) == bool(export.says), remarks
    # Only the remark about an unknown side has that word.
    assert scan.is_side_known == ("side" not in remarks)


@pytest.mark.parametrize("name", REFUSED)
def test_an_export_that_cannot_be_measured_is_refused_with_the_reason(tmp_path, name):
    export = EXPORTS[name]
    with pytest.raises(InputError, match=re.escape(export.refusal)):
        open_series(export.write(tmp_path / name))


def test_a_survey_of_a_cd_says_why_each_series_is_chosen_or_not(tmp_path):
    surveyed = survey(EXPORTS["patient_cd"].write(tmp_path / "cd") / "DICOMDIR")
    reasons = {series.info.description: series.reason for series in surveyed.series}
    assert reasons == {
        "Scout": "it is a localizer",
        "Soft": "its slices are thicker",
        "Lung": "it is the best for measuring nodules "
        "(shows the lungs, axial, original, thin slices)",
        "Coronal": "it isn't axial",
        "Dose": "its images have no position or orientation, like a screenshot or a dose report",
    }
    assert {file.path for file in surveyed.unused} == {"DICOMDIR", "VIEWER.EXE", "empty"}
    (chosen,) = [series for series in surveyed.series if series.is_chosen]
    assert open_files(chosen.source, chosen.paths, chosen.info.series_uid).info == chosen.info


def test_a_survey_describes_patient_and_study(tmp_path):
    """The patient's ID, the study's date and the slices' thickness are `write_slices`' defaults."""
    tags = {"PatientBirthDate": "19500101", "PatientSex": "F", "ConvolutionKernel": ["Br60", "3"]}
    write_slices(tmp_path, heights_mm=[0, 4], **tags)
    (series,) = survey(tmp_path).series
    info = series.info
    assert (info.patient_id, info.sex, info.study_date) == (
        "P1",
        "female",
        datetime.date(2020, 1, 1),
    )
    assert info.age_years == pytest.approx(70, abs=0.01)
    assert (info.kernel, info.slice_thickness_mm, info.slice_spacing_mm) == ("Br60 3", 5, 4)


def test_another_series_can_be_chosen_but_no_projection(tmp_path):
    """A series' UID ends with its number."""
    write_slices(tmp_path, number=1)
    write_slices(tmp_path, number=2)
    write_slices(tmp_path, number=3, SeriesDescription="MIP")
    assert open_series(tmp_path).series_uid == "1.2.3.1"
    assert open_series(tmp_path, "1.2.3.2").series_uid == "1.2.3.2"
    with pytest.raises(InputError, match="can't be measured: it is a projection"):
        open_series(tmp_path, "1.2.3.3")


def test_a_series_that_is_skipped_for_a_damaged_slice_says_so(tmp_path):
    write_slices(tmp_path, 2)
    # The choice between series looks at twelve slices of each, the second among them.
    path = write_slices(tmp_path, 1)[1]
    dataset = pydicom.dcmread(path)
    dataset.PixelData = pydicom.encaps.encapsulate([b"no JPEG data"])
    dataset["PixelData"].VR = "OB"
    dataset.file_meta.TransferSyntaxUID = pydicom.uid.JPEGLosslessSV1
    dataset.save_as(path)
    scan = open_series(tmp_path)
    assert scan.info.series_number == 2
    assert "one of its slices is damaged" in " ".join(scan.remarks)


def test_a_damaged_archive_in_a_folder_is_skipped(tmp_path):
    write_slices(tmp_path, heights_mm=[0, 4])
    (tmp_path / "broken.zip").write_bytes(b"PK")  # a zip's first two bytes
    surveyed = survey(tmp_path)
    assert len(surveyed.series) == 1
    assert [(file.path, file.reason) for file in surveyed.unused] == [("broken.zip", "unreadable")]


def test_unpacked_files_exist_as_long_as_their_scan(tmp_path):
    scan = open_series(EXPORTS["zip64"].write(tmp_path / "first"))
    unpacked = Path(scan.first_row["path"])
    for number in range(MORE_ARCHIVES_THAN_ARE_KEPT):
        survey(EXPORTS["volume_in_a_zip_with_its_mask"].write(tmp_path / str(number)))
    assert unpacked.exists()
    del scan
    gc.collect()
    assert not unpacked.exists()


def test_readers_contours_keep_the_stored_slices_of_an_uneven_series(tmp_path):
    heights_mm = [0, 5, 10, 12, 17, 22]
    write_slices(tmp_path, heights_mm=heights_mm)
    raster = open_series(tmp_path).stored_raster()
    assert raster.position_to_z(raster.geometry.axes[0].centers_mm) == pytest.approx(heights_mm)


def test_each_of_two_patients_with_one_uid_can_be_chosen(tmp_path):
    folder = EXPORTS["one_uid_for_two_patients"].write(tmp_path / "both")
    assert open_series(folder, "1.2.3.1+1").info.patient_id == "P1"
    assert open_series(folder, "1.2.3.1+2").info.patient_id == "P2"


@pytest.mark.parametrize("name", ["plain_series", "run_length_encoding", "zip64"])
def test_each_header_is_parsed_once(tmp_path, name, monkeypatch):
    # Otherwise, files that were just written could still change unnoticed.
    monkeypatch.setattr("quorum.images.dicom.search._CLOCK_TICK_NS", -math.inf)
    EXPORTS[name].write(tmp_path / name)
    with mock.patch("pydicom.dcmread", wraps=pydicom.dcmread) as parse:
        assert not has_several_patients(tmp_path)
        scan = open_series(tmp_path)
    assert parse.call_count == len(scan.rows)


@pytest.mark.parametrize(("text", "is_given"), [("Ultravist, Dr Meier", True), ("None", False)])
def test_a_contrast_agent_is_mentioned_without_its_text(tmp_path, text, is_given):
    write_slices(tmp_path, ContrastBolusAgent=text)
    scan = open_series(tmp_path)
    limitations = " ".join(limitations_of(scan, lungs_of(scan)))
    assert ("contrast agent" in limitations) == is_given
    assert "Meier" not in limitations


def open_for_training(folder: Path, series_uid: str = "1.2.3.1") -> Scan:
    return ScanIndex(files=read_index(folder).files, root=folder).scan(series_uid)


@pytest.mark.parametrize(
    "name",
    [
        "only_a_projection",
        "only_an_unnamed_projection",
        "iodine_map",
        "phases_that_nothing_tells_apart",
    ],
)
def test_training_refuses_what_reading_refuses(tmp_path, name):
    with pytest.raises(Dropped, match=EXPORTS[name].refusal):
        open_for_training(EXPORTS[name].write(tmp_path / name))


@pytest.mark.parametrize(
    ("name", "series_uid"),
    [
        ("phases_by_percentage", "1.2.3.1"),
        ("one_uid_for_all_slices", "1.2.3.1"),
        ("one_uid_for_two_patients", "1.2.3.1+2"),
        ("one_uid_for_two_visits", "1.2.3.1+2"),
    ],
)
def test_training_takes_the_slices_that_reading_takes(tmp_path, name, series_uid):
    folder = EXPORTS[name].write(tmp_path / name)
    assert np.array_equal(open_for_training(folder, series_uid).in_memory().voxels, chest_volume())
