"""Small DICOM files of the kinds that scanners write, with their SEG and RTSTRUCT files."""

from pathlib import Path

import highdicom
import numpy as np
from pydicom import Dataset, uid
from pydicom.dataset import FileMetaDataset
from pydicom.sr.codedict import codes
from pydicom.uid import generate_uid

SHAPE = (6, 12, 16)
STEP_MM = 4
AXIAL = [1, 0, 0, 0, 1, 0]
MR = {"Modality": "MR", "SOPClassUID": uid.MRImageStorage}
CT = {"Modality": "CT", "SOPClassUID": uid.CTImageStorage, "RescaleSlope": 1, "RescaleIntercept": 0}
US = {"Modality": "US", "SOPClassUID": uid.UltrasoundImageStorage}
LOOP = {"Modality": "US", "SOPClassUID": uid.UltrasoundMultiFrameImageStorage}
DX = {"Modality": "DX", "SOPClassUID": uid.DigitalXRayImageStorageForPresentation}


def item(**tags) -> Dataset:
    dataset = Dataset()
    dataset.update(tags)
    return dataset


def examination(number: int) -> dict:
    empty = ("PatientName", "PatientBirthDate", "AccessionNumber", "ReferringPhysicianName")
    return dict.fromkeys(empty, "") | {
        "PatientID": f"P{number}",
        "PatientSex": "F",
        "StudyID": "1",
        "StudyDate": "20200101",
        "StudyTime": "100000",
        "StudyInstanceUID": f"2.25.1{number}",
    }


def series(number: int, kind: dict = MR, **tags) -> dict:
    """Return the elements of a new series in a patient's frame of reference."""
    uids = {"SeriesInstanceUID": generate_uid(), "FrameOfReferenceUID": f"2.25.2{number}"}
    return examination(number) | uids | kind | tags


def blob(size: int) -> np.ndarray:
    """Return a mask (z, y, x) that is so many pixels wide."""
    mask = np.zeros(SHAPE, bool)
    mask[1:5, 2 : 2 + size, 3 : 3 + size] = True
    return mask


def showing(mask: np.ndarray, level: int, seed: int = 0) -> np.ndarray:
    """Return a noisy image whose lowest value is `level`, and in which a mask is bright."""
    noise = np.random.default_rng([seed, level]).integers(0, 40, mask.shape)
    noise.flat[0] = 0
    return (level + noise + 100 * mask).astype(np.uint16)


def save(path: Path, pixels: np.ndarray, **tags) -> Dataset:
    bits = 8 * pixels.itemsize
    rows, columns = pixels.shape[-3:-1] if tags.get("SamplesPerPixel") == 3 else pixels.shape[-2:]
    file = item(
        SOPInstanceUID=generate_uid(),
        SeriesInstanceUID=generate_uid(),
        InstanceNumber=1,
        Rows=rows,
        Columns=columns,
        ImageType=["ORIGINAL", "PRIMARY"],
        SamplesPerPixel=1,
        PhotometricInterpretation="MONOCHROME2",
        BitsAllocated=bits,
        BitsStored=bits,
        HighBit=bits - 1,
        PixelRepresentation=int(pixels.dtype.kind == "i"),
        PixelData=pixels.tobytes(),
    )
    private = tags.pop("private", ())
    file.update(tags)
    for group, creator, offset, vr, value in private:
        file.private_block(group, creator, create=True).add_new(offset, vr, value)
    file.file_meta = FileMetaDataset()
    file.file_meta.TransferSyntaxUID = uid.ExplicitVRLittleEndian
    path.parent.mkdir(parents=True, exist_ok=True)
    file.save_as(path, enforce_file_format=True)
    return file


def save_slices(folder: Path, volume, first=1, per_slice=lambda _: {}, **tags) -> list[Dataset]:
    """Write a file per slice, numbered from `first`. `per_slice` gives each one's own elements."""
    layout = {"ImageOrientationPatient": AXIAL, "PixelSpacing": [2, 2], "SliceThickness": STEP_MM}
    return [
        save(
            folder / f"{first + k:04}.dcm",
            plane,
            **layout
            | {"InstanceNumber": first + k, "ImagePositionPatient": [0, 0, k * STEP_MM]}
            | tags
            | per_slice(k),
        )
        for k, plane in enumerate(volume)
    ]


def save_enhanced(path: Path, volumes, groups, **tags) -> Dataset:
    """Write volumes as one file, slice after slice. `groups` has each one's functional groups."""
    shared = item(
        PixelMeasuresSequence=[item(PixelSpacing=[2, 2], SliceThickness=STEP_MM)],
        PlaneOrientationSequence=[item(ImageOrientationPatient=AXIAL)],
    )
    frames = [
        item(PlanePositionSequence=[item(ImagePositionPatient=[0, 0, k * STEP_MM])], **own)
        for k in range(len(volumes[0]))
        for own in groups
    ]
    return save(
        path,
        np.stack(volumes, axis=1),
        NumberOfFrames=len(frames),
        SharedFunctionalGroupsSequence=[shared],
        PerFrameFunctionalGroupsSequence=frames,
        **tags,
    )


def save_seg(path: Path, sources, mask: np.ndarray, name="tumour") -> Dataset:
    segment = highdicom.seg.SegmentDescription(
        1, name, codes.SCT.Tissue, codes.SCT.Tissue, "MANUAL"
    )
    seg = highdicom.seg.Segmentation(
        sources,
        mask,
        "BINARY",
        [segment],
        generate_uid(),
        99,
        generate_uid(),
        1,
        "a",
        "b",
        "1",
        "1",
    )
    path.parent.mkdir(parents=True, exist_ok=True)
    seg.save_as(path)
    return seg


def save_rtstruct(path: Path, masks_on_slices, name="tumour") -> None:
    """Write one ROI around the boxes of some masks, each given with its slices' data sets."""
    contours = []
    for mask, slices in masks_on_slices:
        for plane, source in zip(mask, slices, strict=True):
            if plane.any():
                (top, left), (bottom, right) = 2 * np.argwhere(plane)[[0, -1]] + [[-1], [1]]
                corners = [(left, top), (right, top), (right, bottom), (left, bottom)]
                z_mm = source.ImagePositionPatient[2]
                contour = item(
                    ContourGeometricType="CLOSED_PLANAR",
                    ContourData=[float(value) for corner in corners for value in (*corner, z_mm)],
                    ContourImageSequence=[item(ReferencedSOPInstanceUID=source.SOPInstanceUID)],
                )
                contours.append(contour)
    study = item(RTReferencedSeriesSequence=[item(SeriesInstanceUID=source.SeriesInstanceUID)])
    file = item(
        SOPClassUID=uid.RTStructureSetStorage,
        SOPInstanceUID=generate_uid(),
        SeriesInstanceUID=generate_uid(),
        StudyInstanceUID=source.StudyInstanceUID,
        PatientID=source.PatientID,
        Modality="RTSTRUCT",
        ReferencedFrameOfReferenceSequence=[item(RTReferencedStudySequence=[study])],
        StructureSetROISequence=[item(ROINumber=1, ROIName=name)],
        ROIContourSequence=[item(ReferencedROINumber=1, ContourSequence=contours)],
    )
    file.file_meta = FileMetaDataset()
    file.file_meta.TransferSyntaxUID = uid.ExplicitVRLittleEndian
    file.save_as(path, enforce_file_format=True)
