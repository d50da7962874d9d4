"""Write DICOM Segmentations and measurement reports (TID 1500), using stored headers."""

import json
import logging
import warnings
from pathlib import Path

import highdicom
import numpy as np
import pandas as pd
from pydicom.dataset import Dataset, FileMetaDataset
from pydicom.sr.codedict import Code, codes
from pydicom.uid import ExplicitVRLittleEndian, generate_uid
from scipy.ndimage import affine_transform

from quorum import __version__
from quorum.core.errors import InputError
from quorum.export.masks import Subject
from quorum.images.dicom_headers import header_table
from quorum.prediction.caveats import KNOWN_MISSES
from quorum.samples.reader_masks import paste
from quorum.samples.series_masks import join_boxes, to_series

# highdicom logs every module that it copies.
logging.getLogger("highdicom").setLevel(logging.WARNING)
# Anonymised patients have names of one word.
warnings.filterwarnings("ignore", message="The string .* is unlikely to represent the intended pe")

MAKER = "Quorum"
# Source: DICOM PS3.16 CID 7150 and 7159; the same codes as IDC's segmentations of LIDC-IDRI.
CATEGORY = Code("49755003", "SCT", "Morphologically Abnormal Structure")
NODULE = Code("27925004", "SCT", "Nodule")
LUNG = Code("39607008", "SCT", "Lung")
LONG_AXIS = Code("103339001", "SCT", "Long Axis")
CT_CHEST = Code("24627-2", "LN", "CT Chest")
EVALUATIONS = Code("C0034375", "UMLS", "Qualitative Evaluations")
# Attributes that some archives strip but derived objects need, even if empty.
TYPE_2 = (
    *("PatientName", "PatientID", "PatientBirthDate", "PatientSex", "StudyID", "StudyDate"),
    *("StudyTime", "AccessionNumber", "ReferringPhysicianName"),
)
# Attributes that can't be empty: they tie derived objects to their study.
TYPE_1 = ("StudyInstanceUID", "FrameOfReferenceUID")
# ASSUME: series numbers above those used by scanners (LIDC-IDRI's are below 4,000).
SEG_SERIES_NUMBER, SR_SERIES_NUMBER = 9100, 9200
HALF = 0.5  # of a pixel is inside a shifted mask


def read_header(text: str) -> Dataset:
    """Return a stored header (DICOM JSON) as a data set that highdicom accepts."""
    content = json.loads(text)
    syntax = content.pop("00020010", {}).get("Value", [str(ExplicitVRLittleEndian)])[0]
    header = Dataset.from_json(content)
    header.file_meta = FileMetaDataset()
    header.file_meta.TransferSyntaxUID = syntax
    header.file_meta.MediaStorageSOPClassUID = header.SOPClassUID
    header.file_meta.MediaStorageSOPInstanceUID = header.SOPInstanceUID
    for keyword in TYPE_2:
        if keyword not in header:
            setattr(header, keyword, "")
    return header


def headers_of(rows, series_uid: str) -> list:
    """Return a series' headers, one per slice, in ascending z, from rows of the table headers."""
    own = rows[rows["series_uid"] == series_uid].sort_values("slice_index", kind="stable")
    if own.empty:
        raise InputError(
            f"there are no headers of the series {series_uid}",
            "a series from DICOM files",
            "pass --format nifti: volumes without headers can't be part of a study",
        )
    headers = [read_header(text) for text in own["header"]]
    if missing := [name for name in TYPE_1 if name not in headers[0]]:
        raise InputError(
            f"the files of the series {series_uid} have no {missing[0]}",
            "complete DICOM files",
            "export the series again, without removing its UIDs",
        )
    if "NumberOfFrames" in headers[0]:
        raise InputError(
            f"the series {series_uid} is an enhanced multi-frame file",
            "a series with one file per slice",
            "pass --format nifti, or convert the series to single slices",
        )
    return headers


def write_findings(findings: list, scan, folder: Path):
    """Write finding-<rank>.seg.dcm for each finding, and finding.sr.dcm with their measurements."""
    first, series, placed, rows = findings[0].row, scan.raster.geometry, {}, {}
    for finding in findings:
        name, row = f"finding-{finding.row['rank']}", finding.row
        masks = [to_series(one, finding.geometry, series) for one in (finding.mask, finding.tight)]
        placed[name] = *join_boxes(masks), scan
        tight = {"volume_mm3": row["tight_volume_mm3"], "long_axis_mm": row["tight_long_axis_mm"]}
        rows[name] = [row, tight]
    headers = header_table(scan.rows, scan.root)
    headers["slice_index"] = np.arange(len(headers))
    mark = "PHANTOM " if first["data_kind"] == "phantom" else ""
    run = f"{first['experiment']} fold {first['fold']} seed {first['seed']}"
    is_automatic = all(finding.row["probability"] is not None for finding in findings)
    # The second outline is the nodule up to its edge.
    subjects = [Subject(f"{mark}{name}{run}"[:64], run, is_automatic) for name in ("", "tight, ")]
    series_headers = headers_of(headers, first["series_uid"])
    write_dicom(series_headers, subjects, placed, rows, folder, comment=KNOWN_MISSES)


def write_dicom(
    series: list, subjects: list, placed: dict, rows: dict, folder: Path, *, comment: str = ""
):
    """Write one series' nodules as SEG, and one SR of their measurements, to a patient's folder.

    `series` is from `headers_of`; by nodule, `placed` is from `place_masks` and `rows` from
    `mask_rows`. Empty masks get no segment. The SR ends with the comment, if there is one.
    """
    segs, groups = [], []
    for number, (sample_id, (masks, start, scan)) in enumerate(placed.items(), 1):
        if not (shown := [k for k, mask in enumerate(masks) if mask.any()]):
            continue
        whole, marked = on_stored_slices(masks[shown], start, scan), [subjects[k] for k in shown]
        own = series[start[0] : start[0] + masks.shape[1]]
        seg = make_seg(own, whole, marked, sample_id=sample_id, number=number)
        seg.save_as(folder / f"{sample_id}.seg.dcm")
        segs.append(seg)
        groups += measure_segments(seg, marked, [rows[sample_id][k] for k in shown], sample_id)
    if segs:
        name = next(iter(placed)).split("-")[0]
        make_report(series, segs, groups, comment).save_as(folder / f"{name}.sr.dcm")


def on_stored_slices(masks, start, scan) -> np.ndarray:
    """Return masks (subject, z, y, x) in a box of a scan's grid on its whole slices, as stored."""
    size = [len(axis) for axis in scan.raster.geometry.axes[1:]]
    whole = paste(masks, (0, 0, *start[1:]), (*masks.shape[:2], *size))
    if not any(scan.raster.lean):
        return whole
    # Slices of a tilted series are shifted back.
    rows = scan.rows[start[0] :][: masks.shape[1]]
    size = (int(rows["num_rows"].iloc[0]), int(rows["num_columns"].iloc[0]))
    moves = np.array(rows["shift_px"].tolist()) - (scan.raster.row0, scan.raster.column0)
    back = [
        [affine_transform(plane.astype(np.float32), (1, 1), move, size, order=1)
         for plane, move in zip(own, moves, strict=True)]
        for own in whole
    ]  # fmt: skip
    return np.array(back) >= HALF


def make_seg(headers: list, masks, subjects: list, *, sample_id: str, number: int):
    """Return a DICOM Segmentation of one nodule, one segment per subject.

    The masks are bool (subjects, slices, rows, columns) on the full slices of the headers.
    """
    series_uid, labels = str(headers[0].SeriesInstanceUID), [subject.label for subject in subjects]
    words = [MAKER, series_uid, sample_id, *labels, str(masks.tobytes())]
    mark = "PHANTOM " if labels[0].startswith("PHANTOM") else ""
    segmentation = highdicom.seg.Segmentation(
        source_images=headers,
        pixel_array=np.moveaxis(masks, 0, -1).astype(np.uint8),
        segmentation_type=highdicom.seg.SegmentationTypeValues.BINARY,
        segment_descriptions=[
            describe_segment(place, subject, sample_id, series_uid)
            for place, subject in enumerate(subjects, 1)
        ],
        series_instance_uid=generate_uid(prefix=None, entropy_srcs=[*words, "series"]),
        series_number=SEG_SERIES_NUMBER + number,
        sop_instance_uid=generate_uid(prefix=None, entropy_srcs=[*words, "instance"]),
        instance_number=1,
        manufacturer=MAKER,
        manufacturer_model_name="export_masks",
        software_versions=__version__,
        device_serial_number="0",
        content_label="NODULE",
        content_description=f"{mark}nodule {sample_id}",
        content_creator_name="Quorum^Export",
    )
    segmentation.SeriesDescription = f"{mark}Quorum nodule {sample_id}"
    return segmentation


def describe_segment(number: int, subject, sample_id: str, series_uid: str):
    """Return a segment's description and how it was made."""
    family, kinds = codes.cid7162.ArtificialIntelligence, highdicom.seg.SegmentAlgorithmTypeValues
    words = [MAKER, series_uid, sample_id, subject.label]
    return highdicom.seg.SegmentDescription(
        segment_number=number,
        segment_label=subject.label,
        segmented_property_category=CATEGORY,
        segmented_property_type=NODULE,
        algorithm_type=kinds.AUTOMATIC if subject.is_automatic else kinds.SEMIAUTOMATIC,
        algorithm_identification=highdicom.AlgorithmIdentificationSequence(
            name=f"Quorum {subject.algorithm}"[:64], family=family, version=__version__
        ),
        tracking_uid=generate_uid(prefix=None, entropy_srcs=words),
        tracking_id=f"{sample_id} {subject.label}"[:64],
        anatomic_regions=[LUNG],
    )


def measure_segments(seg, subjects: list, measures: list, sample_id: str) -> list:
    """Return the measurement groups (TID 1411) for one nodule's segments, one per subject."""
    units = (
        (codes.SCT.Volume, "volume_mm3", codes.UCUM.CubicMillimeter),
        (LONG_AXIS, "long_axis_mm", codes.UCUM.Millimeter),
    )
    # highdicom's `from_segmentation` looks for each frame's segment; a single one is stated once.
    series_uid = seg.ReferencedSeriesSequence[0].SeriesInstanceUID
    source = highdicom.sr.SourceSeriesForSegmentation(series_uid)
    return [
        highdicom.sr.VolumetricROIMeasurementsAndQualitativeEvaluations(
            tracking_identifier=highdicom.sr.TrackingIdentifier(
                uid=seg.SegmentSequence[number - 1].TrackingUID,
                identifier=f"{sample_id} {subject.label}",
            ),
            referenced_segment=highdicom.sr.ReferencedSegment(
                seg.SOPClassUID, seg.SOPInstanceUID, number, source_series=source
            ),
            finding_type=NODULE,
            finding_category=CATEGORY,
            finding_sites=[highdicom.sr.FindingSite(anatomic_location=LUNG)],
            measurements=[
                highdicom.sr.Measurement(name=name, value=round(values[key], 3), unit=unit)
                for name, key, unit in units
            ],
        )
        for number, (subject, values) in enumerate(zip(subjects, measures, strict=True), 1)
    ]


def _comment_item(comment: str) -> highdicom.sr.ContainerContentItem:
    """Return free text in the container that TID 1500 has for it."""
    contains = highdicom.sr.RelationshipTypeValues.CONTAINS
    text = highdicom.sr.TextContentItem(codes.DCM.Comment, comment, relationship_type=contains)
    container = highdicom.sr.ContainerContentItem(EVALUATIONS, relationship_type=contains)
    container.ContentSequence = highdicom.sr.ContentSequence([text])
    return container


def make_report(headers: list, segs: list, groups: list, comment: str):
    """Return a measurement report (TID 1500) for the segmentations of one series."""
    series_uid = str(headers[0].SeriesInstanceUID)
    words = [MAKER, series_uid, *sorted(str(seg.SOPInstanceUID) for seg in segs)]
    device = highdicom.sr.DeviceObserverIdentifyingAttributes(
        uid=generate_uid(prefix=None, entropy_srcs=[MAKER, __version__]), name=MAKER
    )
    observer = highdicom.sr.ObserverContext(
        observer_type=codes.DCM.Device, observer_identifying_attributes=device
    )
    report = highdicom.sr.MeasurementReport(
        observation_context=highdicom.sr.ObservationContext(observer_device_context=observer),
        procedure_reported=CT_CHEST,
        imaging_measurements=groups,
        title=codes.DCM.ImagingMeasurementReport,
    )
    if comment:
        report[0].ContentSequence.append(_comment_item(comment))
    document = highdicom.sr.Comprehensive3DSR(
        evidence=[*segs, *headers],
        content=report[0],
        series_instance_uid=generate_uid(prefix=None, entropy_srcs=[*words, "report"]),
        series_number=SR_SERIES_NUMBER,
        sop_instance_uid=generate_uid(prefix=None, entropy_srcs=[*words, "report instance"]),
        instance_number=1,
        manufacturer=MAKER,
        is_complete=True,
    )
    mark = "PHANTOM " if str(segs[0].SeriesDescription).startswith("PHANTOM") else ""
    document.SeriesDescription = f"{mark}Quorum nodule measurements"
    return document
