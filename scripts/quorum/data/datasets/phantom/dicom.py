"""DICOM CT files of a phantom series: valid, and clearly marked as a phantom."""

import uuid
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple, SupportsFloat

import numpy as np
from numpy.typing import NDArray
from pydicom.dataset import Dataset, FileMetaDataset
from pydicom.filebase import DicomBytesIO
from pydicom.filewriter import write_data_element, write_file_meta_info
from pydicom.uid import UID, CTImageStorage, ExplicitVRLittleEndian
from pydicom.valuerep import format_number_as_ds

from quorum.data.datasets.phantom.slab import Slab

_PHANTOM_NAME = "QUORUM PHANTOM"
_INTERCEPT_HU = -1024
# Fixed, so that the same phantom has the same bytes.
_DATE = "20000101"
_TIME = "000000"
_IMPLEMENTATION_UID = UID("2.25.284270817463095013047012936021471385094")
# PS3.10 section 7.1: a preamble, and a prefix.
_FILE_START = bytes(128) + b"DICM"


class SliceFile(NamedTuple):
    """A written slice. Its path is relative to the parent of its series' folder."""

    images_uid: str
    path: str
    sop_instance_uid: str
    num_bytes: int


def series_header(
    slab: Slab,
    shape: tuple[int, int],
    *,
    series_uid: str,
    study_uid: str,
    patient_id: str,
    seed: int,
) -> Dataset:
    """Return the elements that all slices of a phantom series share.

    `shape` is the slices' numbers of rows and columns. The ids are those of the annotated series.
    The seed is part of every UID, so that phantoms with different seeds are different series.
    """
    header = Dataset()
    header.file_meta = FileMetaDataset()
    header.file_meta.MediaStorageSOPClassUID = CTImageStorage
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
    header.Rows, header.Columns = shape
    return header


def write_slices(
    folder: Path, header: Dataset, slab: Slab, planes_hu: Iterable[NDArray[np.int16]]
) -> list[SliceFile]:
    """Write a series' slices, from the lowest up, as 0001.dcm and so on, and list the files.

    `header` is from `series_header`; `planes_hu` has (rows, columns) for each of the slab's slices.
    """
    images_uid = str(header.SeriesInstanceUID)
    # `save_as` would encode these again for every slice, which takes most of its time.
    shared_elements = _encode_elements(header)
    files = []
    for number, (z_mm, plane_hu) in enumerate(zip(slab.z_mm, planes_hu, strict=True), start=1):
        instance_uid = phantom_uid("slice", images_uid, number)
        header.file_meta.MediaStorageSOPInstanceUID = UID(instance_uid)
        slice_elements = _encode_elements(
            _slice_elements(instance_uid, number, slab, z_mm, plane_hu)
        )
        path = folder / f"{number:04d}.dcm"
        _write_file(path, header.file_meta, shared_elements | slice_elements)
        relative_path = f"{folder.name}/{path.name}"
        files.append(SliceFile(images_uid, relative_path, instance_uid, path.stat().st_size))
    return files


def phantom_uid(*parts: str | int) -> str:
    """Return a UID under 2.25 that depends only on these parts, on every machine.

    Source: DICOM PS3.5 annex B.2 (2.25 and a UUID as one integer).
    """
    text = "\n".join(["quorum-phantom", *map(str, parts)])
    return f"2.25.{uuid.uuid5(uuid.NAMESPACE_OID, text).int}"


def _slice_elements(
    instance_uid: str, number: int, slab: Slab, z_mm: float, plane_hu: NDArray[np.int16]
) -> Dataset:
    """Return the elements in which a slice differs from the others of its series."""
    elements = Dataset()
    elements.SOPInstanceUID = instance_uid
    elements.InstanceNumber = number
    corner_mm = (float(slab.x_of(0)), float(slab.y_of(0)), z_mm)
    elements.ImagePositionPatient = [_decimal_string(value) for value in corner_mm]
    elements.SliceLocation = _decimal_string(z_mm)
    pixels = (plane_hu - np.int16(_INTERCEPT_HU)).astype("<i2", copy=False)
    elements.add_new("PixelData", "OW", pixels.tobytes())
    return elements


def _encode_elements(dataset: Dataset) -> dict[int, bytes]:
    """Return each element by its tag, in explicit VR little endian."""
    character_set = dataset.get("SpecificCharacterSet")
    encoded: dict[int, bytes] = {}
    for element in dataset:
        buffer = DicomBytesIO()
        buffer.is_implicit_VR = False
        buffer.is_little_endian = True
        write_data_element(buffer, element, character_set)
        encoded[int(element.tag)] = buffer.getvalue()
    return encoded


def _write_file(path: Path, file_meta: FileMetaDataset, elements: dict[int, bytes]) -> None:
    """Write a DICOM file with the results of `_encode_elements`, in the order of their tags."""
    start = DicomBytesIO()
    start.write(_FILE_START)
    write_file_meta_info(start, file_meta)
    with open(path, "wb") as stream:
        stream.write(start.getvalue())
        stream.writelines(elements[tag] for tag in sorted(elements))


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
    header.BitsAllocated = 16
    header.BitsStored = 16
    header.HighBit = 15
    header.PixelRepresentation = 1
    header.WindowCenter = -600
    header.WindowWidth = 1600
    header.RescaleIntercept = _INTERCEPT_HU
    header.RescaleSlope = 1
    header.RescaleType = "HU"
