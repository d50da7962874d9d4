"""DICOM CT files of a phantom series: valid, and clearly marked as a phantom."""

import uuid
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple, SupportsFloat

import numpy as np
import pydicom
from numpy.typing import NDArray
from pydicom.dataset import Dataset, FileMetaDataset
from pydicom.uid import UID, CTImageStorage, ExplicitVRLittleEndian
from pydicom.valuerep import format_number_as_ds

from quorum.data.datasets.phantom.slab import AXIAL_PIXELS, Slab

_PHANTOM_NAME = "QUORUM PHANTOM"
_INTERCEPT_HU = -1024
# Fixed, so that the same phantom has the same bytes.
_DATE = "20000101"
_TIME = "000000"
_IMPLEMENTATION_UID = UID("2.25.284270817463095013047012936021471385094")


class SliceFile(NamedTuple):
    """A written slice. Its path is relative to the parent of its series' folder."""

    images_uid: str
    path: str
    sop_instance_uid: str
    num_bytes: int


def series_header(
    slab: Slab, *, series_uid: str, study_uid: str, patient_id: str, seed: int
) -> Dataset:
    """Return the elements that all slices of a phantom series share.

    The ids are those of the annotated series. The seed is part of every UID, so that phantoms with
    different seeds are different series.
    """
    header = Dataset()
    header.file_meta = FileMetaDataset()
    header.file_meta.TransferSyntaxUID = ExplicitVRLittleEndian
    header.file_meta.ImplementationClassUID = _IMPLEMENTATION_UID
    header.SpecificCharacterSet = "ISO_IR 100"
    header.SOPClassUID = CTImageStorage
    header.StudyInstanceUID = phantom_uid("study", study_uid, seed)
    header.SeriesInstanceUID = phantom_uid("series", series_uid, seed)
    header.FrameOfReferenceUID = phantom_uid("frame", series_uid, seed)
    _add_patient(header, patient_id)
    _add_study(header)
    _add_acquisition(header, slab)
    _add_pixel_format(header, slab)
    return header


def write_slices(
    folder: Path, header: Dataset, slab: Slab, planes_hu: Iterable[NDArray[np.int16]]
) -> list[SliceFile]:
    """Write a series' slices, from the lowest up, as 0001.dcm and so on, and list the files.

    `header` is from `series_header`; `planes_hu` has (rows, columns) for each of the slab's slices.
    """
    images_uid = str(header.SeriesInstanceUID)
    corner_x = _decimal_string(slab.x_of(0))
    corner_y = _decimal_string(slab.y_of(0))
    files = []
    for number, (z_mm, plane_hu) in enumerate(zip(slab.z_mm, planes_hu, strict=True), start=1):
        instance_uid = phantom_uid("slice", images_uid, number)
        header.SOPInstanceUID = instance_uid
        header.InstanceNumber = number
        header.ImagePositionPatient = [corner_x, corner_y, _decimal_string(z_mm)]
        header.SliceLocation = _decimal_string(z_mm)
        pixels = (plane_hu - np.int16(_INTERCEPT_HU)).astype("<i2")
        header.add_new("PixelData", "OW", pixels.tobytes())
        path = folder / f"{number:04d}.dcm"
        header.save_as(path, enforce_file_format=True)
        if number == 1:
            # Faster: pydicom writes elements that it has read without encoding them again.
            header = pydicom.dcmread(path)
        relative_path = f"{folder.name}/{path.name}"
        files.append(SliceFile(images_uid, relative_path, instance_uid, path.stat().st_size))
    return files


def phantom_uid(*parts: str | int) -> str:
    """Return a UID under 2.25 that depends only on these parts, on every machine.

    Source: DICOM PS3.5 annex B.2 (2.25 and a UUID as one integer).
    """
    text = "\n".join(["quorum-phantom", *map(str, parts)])
    return f"2.25.{uuid.uuid5(uuid.NAMESPACE_OID, text).int}"


def _decimal_string(value: SupportsFloat) -> str:
    return format_number_as_ds(float(value))


def _add_patient(header: Dataset, patient_id: str) -> None:
    # highdicom warns of a name without a caret.
    header.PatientName = f"{_PHANTOM_NAME}^"
    header.PatientID = f"PHANTOM-{patient_id}"
    header.PatientBirthDate = ""
    header.PatientSex = ""
    header.PatientIdentityRemoved = "YES"
    header.DeidentificationMethod = "SIMULATED, NO PATIENT"


def _add_study(header: Dataset) -> None:
    header.StudyDate = header.SeriesDate = header.ContentDate = _DATE
    header.StudyTime = header.SeriesTime = header.ContentTime = _TIME
    header.AccessionNumber = ""
    header.ReferringPhysicianName = ""
    header.StudyID = "PHANTOM"
    header.StudyDescription = "PHANTOM, not a patient"
    header.SeriesDescription = "PHANTOM, simulated on readers' contours of LIDC-IDRI"
    header.DerivationDescription = "Simulated from readers' contours, contains no measurement"


def _add_acquisition(header: Dataset, slab: Slab) -> None:
    header.ImageType = ["DERIVED", "SECONDARY", "AXIAL"]
    header.Modality = "CT"
    header.BodyPartExamined = "CHEST"
    header.PatientPosition = "HFS"
    header.Manufacturer = _PHANTOM_NAME
    header.ManufacturerModelName = _PHANTOM_NAME
    header.QualityControlImage = "YES"
    header.BurnedInAnnotation = "NO"
    header.SeriesNumber = 1
    header.AcquisitionNumber = 1
    header.SliceThickness = _decimal_string(slab.thickness_mm)
    header.KVP = 120
    header.ConvolutionKernel = "PHANTOM"


def _add_pixel_format(header: Dataset, slab: Slab) -> None:
    """Add the pixels' grid and format: signed 16 bit, HU = pixel - 1024, in a lung window."""
    header.ImageOrientationPatient = [slab.sign, 0, 0, 0, slab.sign, 0]
    header.PositionReferenceIndicator = ""
    header.PixelSpacing = [_decimal_string(slab.pixel_mm), _decimal_string(slab.pixel_mm)]
    header.SamplesPerPixel = 1
    header.PhotometricInterpretation = "MONOCHROME2"
    header.Rows = AXIAL_PIXELS
    header.Columns = AXIAL_PIXELS
    header.BitsAllocated = 16
    header.BitsStored = 16
    header.HighBit = 15
    header.PixelRepresentation = 1
    header.WindowCenter = -600
    header.WindowWidth = 1600
    header.RescaleIntercept = _INTERCEPT_HU
    header.RescaleSlope = 1
    header.RescaleType = "HU"
