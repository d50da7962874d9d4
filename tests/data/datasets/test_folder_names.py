"""The names that a folder's cases and classes get."""

import pydicom
from cohort_factory import write_chest_series
from pydicom.fileset import FileSet

from quorum.folders.files.formats.dicom import has_classes
from quorum.names.files import unique_plain_names


def test_a_numbered_name_is_never_that_of_another_case():
    assert unique_plain_names(["a", "a", "a_1", "b"]) == ["a_2", "a_3", "a_1", "b"]


def test_a_dicomdir_is_no_second_patient_that_makes_a_cd_a_class(tmp_path):
    for number in (1, 2):
        cd = tmp_path / f"cd{number}"
        write_chest_series(cd / "CT", patient_id=f"P{number}", series_uid=f"2.25.{number}")
        FileSet().write(cd)
        dicomdir = pydicom.dcmread(cd / "DICOMDIR")
        dicomdir.SpecificCharacterSet = "ISO_IR 100"
        dicomdir.save_as(cd / "DICOMDIR")
    assert not has_classes(tmp_path)
