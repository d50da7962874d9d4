"""DICOM CT files of a phantom series: valid, and clearly marked as a phantom."""

import hashlib
from pathlib import Path

import numpy as np
import pydicom
from pydicom.dataset import Dataset, FileMetaDataset
from pydicom.uid import CTImageStorage, ExplicitVRLittleEndian

from quorum.datasets.phantom.chest import AXIAL_PIXELS, Raster

MARK = "QUORUM PHANTOM"
INTERCEPT_HU = -1024
DATE, TIME = "20000101", "000000"
IMPLEMENTATION_UID = "2.25.284270817463095013047012936021471385094"
FREE_UID_VERSION = 8  # RFC 9562: a UUID with custom content, here a digest


def phantom_uid(*words) -> str:
    """Return a UID under 2.25 that only depends on these words: the same on every machine.

    Source: DICOM PS3.5 annex B.2 (2.25 and a UUID as one integer).
    """
    digest = hashlib.sha256("\n".join(map(str, ("quorum-phantom", *words))).encode()).digest()
    bits = int.from_bytes(digest[:16], "big")
    bits = bits & ~(0xF << 76) | FREE_UID_VERSION << 76
    bits = bits & ~(0x3 << 62) | 0x2 << 62
    return f"2.25.{bits}"


def series_header(source: dict, raster: Raster, seed: int) -> Dataset:
    """Return the header elements shared by all slices of a phantom series.

    `source` has series_uid, study_uid and patient_id of the annotated series. The seed is part of
    every UID, so that phantoms with different seeds are different series.
    """
    header = Dataset()
    header.file_meta = FileMetaDataset()
    header.file_meta.TransferSyntaxUID = ExplicitVRLittleEndian
    header.file_meta.ImplementationClassUID = IMPLEMENTATION_UID
    header.SpecificCharacterSet = "ISO_IR 100"
    header.ImageType = ["DERIVED", "SECONDARY", "AXIAL"]
    header.SOPClassUID = CTImageStorage
    header.StudyInstanceUID = phantom_uid("study", source["study_uid"], seed)
    header.SeriesInstanceUID = phantom_uid("series", source["series_uid"], seed)
    header.FrameOfReferenceUID = phantom_uid("frame", source["series_uid"], seed)
    header.PatientName = f"{MARK}^"  # highdicom warns of a name without a caret
    header.PatientID = f"PHANTOM-{source['patient_id']}"
    header.PatientBirthDate = header.PatientSex = ""
    header.PatientIdentityRemoved = "YES"
    header.DeidentificationMethod = "SIMULATED, NO PATIENT"
    header.StudyDate = header.SeriesDate = header.ContentDate = DATE
    header.StudyTime = header.SeriesTime = header.ContentTime = TIME
    header.AccessionNumber = header.ReferringPhysicianName = ""
    header.StudyID = "PHANTOM"
    header.StudyDescription = "PHANTOM, not a patient"
    header.SeriesDescription = "PHANTOM, simulated on readers' outlines of LIDC-IDRI"
    header.DerivationDescription = "Simulated from readers' outlines, contains no measurement"
    header.Modality, header.BodyPartExamined, header.PatientPosition = "CT", "CHEST", "HFS"
    header.Manufacturer = header.ManufacturerModelName = MARK
    header.QualityControlImage = "YES"
    header.BurnedInAnnotation = "NO"
    header.SeriesNumber = header.AcquisitionNumber = 1
    header.SliceThickness = decimal(raster.thickness_mm)
    header.KVP = 120
    header.ConvolutionKernel = "PHANTOM"
    add_pixel_format(header, raster)
    return header


def add_pixel_format(header: Dataset, raster: Raster):
    """Add the pixel format: signed 16 bit, HU = pixel - 1024."""
    header.ImageOrientationPatient = [raster.sign, 0, 0, 0, raster.sign, 0]
    header.PositionReferenceIndicator = ""
    header.PixelSpacing = [decimal(raster.pixel_mm)] * 2
    header.SamplesPerPixel = 1
    header.PhotometricInterpretation = "MONOCHROME2"
    header.Rows = header.Columns = AXIAL_PIXELS
    header.BitsAllocated = header.BitsStored = 16
    header.HighBit = 15
    header.PixelRepresentation = 1
    header.WindowCenter, header.WindowWidth = -600, 1600
    header.RescaleIntercept, header.RescaleSlope = INTERCEPT_HU, 1
    header.RescaleType = "HU"


def write_slices(folder: Path, header: Dataset, raster: Raster, planes_hu):
    """Write int16 slices as <number>.dcm, from the lowest up; yield rows of the table files."""
    corner = decimal(raster.x_of(0)), decimal(raster.y_of(0))
    for number, (z_mm, plane) in enumerate(zip(raster.z_mm, planes_hu, strict=True), 1):
        path = folder / f"{number:04d}.dcm"
        header.SOPInstanceUID = uid = phantom_uid("slice", header.SeriesInstanceUID, number)
        header.InstanceNumber = number
        header.ImagePositionPatient = [*corner, decimal(z_mm)]
        header.SliceLocation = decimal(z_mm)
        header.add_new("PixelData", "OW", (plane - np.int16(INTERCEPT_HU)).astype("<i2").tobytes())
        header.save_as(path, enforce_file_format=True)
        if number == 1:  # pydicom writes elements that it has read without encoding them again
            header = pydicom.dcmread(path)
        name = f"{folder.name}/{path.name}"
        yield {"path": name, "sop_instance_uid": uid, "num_bytes": path.stat().st_size}


def decimal(value) -> str:
    """Return a number below 1e5 as a DICOM decimal string (16 characters), to at least 1e-8."""
    text = repr(float(value))
    return text if len(text) <= 16 else repr(round(float(value), 8))
