"""Synthetic chests of several patients, as DICOM series."""

import tempfile
from pathlib import Path

import SimpleITK as sitk
from chest_factory import write_chest
from dicom_factory import write_series
from pydicom.uid import generate_uid


def write_chest_series(
    folder: Path,
    *,
    patient_id: str,
    series_uid: str,
    date: str = "20240101",
    slices: slice = slice(None),
    **elements: object,
) -> list[Path]:
    """Write the chest of `write_chest` as a DICOM series, and return its files.

    Args:
        folder: For the files.
        patient_id: Its PatientID.
        series_uid: Its SeriesInstanceUID.
        date: Its StudyDate. A patient's series of one date are one study.
        slices: Which of the chest's 41 slices to write.
        **elements: Further DICOM elements, by keyword.
    """
    with tempfile.TemporaryDirectory() as temporary:
        image = sitk.ReadImage(write_chest(Path(temporary, "chest.nii")))
    hu = sitk.GetArrayFromImage(image)[slices]
    voxel_mm = image.GetSpacing()[0]
    defaults = {
        "PatientID": patient_id,
        "StudyDate": date,
        "StudyInstanceUID": generate_uid(entropy_srcs=[patient_id, date]),
        "SeriesInstanceUID": series_uid,
        "Rows": hu.shape[1],
        "Columns": hu.shape[2],
        "PixelSpacing": [voxel_mm, voxel_mm],
        "SliceThickness": voxel_mm,
        "RescaleSlope": 1,
        "RescaleIntercept": 0,
    }
    z_values_mm = [index * voxel_mm for index in range(len(hu))]
    return write_series(folder, z_values_mm, hu, **(defaults | elements))
