"""Write DICOM Segmentations (SEG) and measurement reports (SR, TID 1500) from stored headers."""

import json
import logging
import warnings
from collections.abc import Sequence
from pathlib import Path

import highdicom
import numpy as np
import pandas as pd
from pydicom.dataset import Dataset, FileMetaDataset
from pydicom.sr.codedict import codes
from pydicom.sr.coding import Code
from pydicom.uid import UID, ExplicitVRLittleEndian, generate_uid
from scipy.ndimage import affine_transform

from quorum import __version__
from quorum.core.arrays import BoolArray
from quorum.core.errors import InputError
from quorum.export.masks import MAX_LABEL_LENGTH, PHANTOM_PREFIX, MaskSize, NoduleMasks, Subject
from quorum.images.dicom_headers import header_table
from quorum.images.scans import Scan
from quorum.prediction.caveats import KNOWN_MISSES
from quorum.prediction.findings import Finding
from quorum.samples.reader_masks import paste
from quorum.samples.series_masks import join_boxes, to_series

# highdicom logs every module that it copies.
logging.getLogger("highdicom").setLevel(logging.WARNING)
# Anonymised patients have names of one word.
warnings.filterwarnings("ignore", message="The string .* is unlikely to represent the intended pe")

_MANUFACTURER = "Quorum"

# Source: DICOM PS3.16 CID 7150 and 7159; the same codes as IDC's segmentations of LIDC-IDRI.
_ABNORMAL_STRUCTURE = Code("49755003", "SCT", "Morphologically Abnormal Structure")
_NODULE = Code("27925004", "SCT", "Nodule")
_LUNG = Code("39607008", "SCT", "Lung")
_LONG_AXIS = Code("103339001", "SCT", "Long Axis")
_CT_CHEST = Code("24627-2", "LN", "CT Chest")
_QUALITATIVE_EVALUATIONS = Code("C0034375", "UMLS", "Qualitative Evaluations")

_TRANSFER_SYNTAX_TAG = "00020010"
# Attributes that can't be empty: they tie derived objects to their study.
_TYPE_1_KEYWORDS = ("StudyInstanceUID", "FrameOfReferenceUID")
# Attributes that some archives strip but derived objects need, even if empty.
_TYPE_2_KEYWORDS = (
    "PatientName",
    "PatientID",
    "PatientBirthDate",
    "PatientSex",
    "StudyID",
    "StudyDate",
    "StudyTime",
    "AccessionNumber",
    "ReferringPhysicianName",
)

# ASSUME: series numbers above those used by scanners (LIDC-IDRI's are below 4,000).
_SEG_SERIES_NUMBER = 9100
_SR_SERIES_NUMBER = 9200


def write_findings(findings: Sequence[Finding], scan: Scan, folder: Path) -> None:
    """Write `finding-<rank>.seg.dcm` for each finding, and `finding.sr.dcm` with their sizes.

    Each has two segments: the mask as readers would draw it, and the tight one.

    Args:
        findings: At least one, and all with a segmentation.
        scan: The DICOM series that they were found in.
        folder: An existing folder.

    Raises:
        InputError: As for `series_headers`.
    """
    header_rows = header_table(scan.rows, scan.root)
    header_rows["slice_index"] = np.arange(len(header_rows))
    headers = series_headers(header_rows, scan.series_uid)

    origin = findings[0].origin
    run_label = f"{origin.experiment} fold {origin.fold} seed {origin.seed}"
    prefix = PHANTOM_PREFIX if scan.is_phantom else ""
    is_automatic = all(finding.probability is not None for finding in findings)
    labels = [f"{prefix}{run_label}", f"{prefix}tight, {run_label}"]
    subjects = [Subject(label[:MAX_LABEL_LENGTH], run_label, is_automatic) for label in labels]

    nodules = [_masks_of_finding(finding, scan) for finding in findings]
    write_dicom(headers, subjects, nodules, folder, comment=KNOWN_MISSES)


def write_dicom(
    headers: Sequence[Dataset],
    subjects: Sequence[Subject],
    nodules: Sequence[NoduleMasks],
    folder: Path,
    *,
    comment: str = "",
) -> None:
    """Write a SEG for each nodule of a series, and one SR with their sizes.

    DICOM has no empty segments, so empty masks are left out.

    Args:
        headers: From `series_headers`.
        subjects: Who made each of a nodule's masks.
        nodules: Each becomes `<name>.seg.dcm`. The SR is named after what precedes the first `-` in
            their names, which stands for the series.
        folder: An existing folder.
        comment: Free text at the end of the SR.
    """
    segs = []
    groups = []
    for number, nodule in enumerate(nodules, start=1):
        not_empty = [index for index, mask in enumerate(nodule.masks) if mask.any()]
        if not not_empty:
            continue
        seg = make_seg(
            headers[nodule.slices],
            on_stored_slices(nodule.masks[not_empty], nodule.start, nodule.scan),
            [subjects[index] for index in not_empty],
            sample_id=nodule.name,
            number=number,
        )
        seg.save_as(folder / f"{nodule.name}.seg.dcm")
        segs.append(seg)
        for segment_number, index in enumerate(not_empty, start=1):
            identifier = f"{nodule.name} {subjects[index].label}"
            groups.append(_measurement_group(seg, segment_number, identifier, nodule.sizes[index]))

    if segs:
        series_name = nodules[0].name.partition("-")[0]
        _make_report(headers, segs, groups, comment).save_as(folder / f"{series_name}.sr.dcm")


def series_headers(header_rows: pd.DataFrame, series_uid: str) -> list[Dataset]:
    """Return a series' headers, one per slice in ascending z, as highdicom accepts them.

    Args:
        header_rows: The table `headers`.
        series_uid: The series.

    Raises:
        InputError: If the series isn't DICOM with one file per slice, or lacks its study's UIDs.
    """
    rows = header_rows[header_rows["series_uid"] == series_uid]
    if rows.empty:
        raise InputError(
            f"there are no headers of the series {series_uid}",
            "a series from DICOM files",
            "pass --format nifti: volumes without headers can't be part of a study",
        )
    rows = rows.sort_values("slice_index", kind="stable")
    headers = [_parse_header(text) for text in rows["header"]]
    if missing := [keyword for keyword in _TYPE_1_KEYWORDS if keyword not in headers[0]]:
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


def on_stored_slices(masks: BoolArray, start: Sequence[int], scan: Scan) -> BoolArray:
    """Return masks on the whole slices of their scan, with the pixels where the files have them.

    Args:
        masks: (subjects, z, y, x), in a box of the scan's grid.
        start: The index of the box's first voxel.
        scan: If it is tilted, its slices were shifted when they were read. This shifts them back.

    Returns:
        (subjects, z, rows, columns), for the slices of the box.
    """
    num_subjects, num_slices = masks.shape[:2]
    shape = (num_subjects, num_slices, *scan.geometry.shape[1:])
    upright: BoolArray = paste(masks, (0, 0, *start[1:]), shape)
    if not any(scan.raster.lean):
        return upright

    slices = scan.rows.iloc[start[0] : start[0] + num_slices]
    slice_shape = (int(slices["num_rows"].iloc[0]), int(slices["num_columns"].iloc[0]))
    offsets_px = np.array(slices["shift_px"].tolist()) - (scan.raster.row0, scan.raster.column0)
    stored = np.empty((num_subjects, num_slices, *slice_shape), bool)
    for subject, z in np.ndindex(num_subjects, num_slices):
        plane = upright[subject, z].astype(np.float32)
        fraction_inside = affine_transform(plane, (1, 1), offsets_px[z], slice_shape, order=1)
        stored[subject, z] = fraction_inside >= 0.5
    return stored


def make_seg(
    headers: Sequence[Dataset],
    masks: BoolArray,
    subjects: Sequence[Subject],
    *,
    sample_id: str,
    number: int,
) -> highdicom.seg.Segmentation:
    """Return a DICOM Segmentation of one nodule, with one segment per subject.

    Args:
        headers: Those of the slices that the masks lie on.
        masks: (subjects, slices, rows, columns), as from `on_stored_slices`; none is empty.
        subjects: Who made each mask.
        sample_id: The nodule's name.
        number: Its number in the series, from 1.
    """
    labels = [subject.label for subject in subjects]
    prefix = _phantom_prefix(labels[0])
    segmentation = highdicom.seg.Segmentation(
        source_images=headers,
        pixel_array=np.moveaxis(masks, 0, -1).astype(np.uint8),
        segmentation_type=highdicom.seg.SegmentationTypeValues.BINARY,
        segment_descriptions=[
            _describe_segment(segment_number, subject, sample_id)
            for segment_number, subject in enumerate(subjects, start=1)
        ],
        series_instance_uid=_new_uid(),
        series_number=_SEG_SERIES_NUMBER + number,
        sop_instance_uid=_new_uid(),
        instance_number=1,
        manufacturer=_MANUFACTURER,
        manufacturer_model_name="export_masks",
        software_versions=__version__,
        device_serial_number="0",
        content_label="NODULE",
        content_description=f"{prefix}nodule {sample_id}",
        content_creator_name="Quorum^Export",
    )
    segmentation.SeriesDescription = f"{prefix}Quorum nodule {sample_id}"
    return segmentation


def _masks_of_finding(finding: Finding, scan: Scan) -> NoduleMasks:
    segmentation = finding.segmentation
    if segmentation is None:
        raise ValueError(f"finding {finding.rank} has no segmentation")
    resampled = [
        to_series(mask, segmentation.geometry, scan.geometry)
        for mask in (segmentation.mask, segmentation.tight)
    ]
    masks, start = join_boxes(resampled)
    measurements = segmentation.measurements
    sizes = [
        MaskSize(measurements.volume_mm3, measurements.long_axis_mm),
        MaskSize(measurements.tight_volume_mm3, measurements.tight_long_axis_mm),
    ]
    return NoduleMasks(f"finding-{finding.rank}", scan, masks, start, sizes)


def _parse_header(dicom_json: str) -> Dataset:
    content = json.loads(dicom_json)
    syntax_element = content.pop(_TRANSFER_SYNTAX_TAG, {})
    transfer_syntax = syntax_element.get("Value", [ExplicitVRLittleEndian])[0]
    header = Dataset.from_json(content)
    header.file_meta = FileMetaDataset()
    header.file_meta.TransferSyntaxUID = transfer_syntax
    header.file_meta.MediaStorageSOPClassUID = header.SOPClassUID
    header.file_meta.MediaStorageSOPInstanceUID = header.SOPInstanceUID
    for keyword in _TYPE_2_KEYWORDS:
        if keyword not in header:
            setattr(header, keyword, "")
    return header


def _new_uid() -> UID:
    """Return a random UID below 2.25, the root that needs no registration (PS3.5 B.2)."""
    return generate_uid(prefix=None)


def _phantom_prefix(label: str) -> str:
    """Return what a description starts with if it describes something with this label."""
    return PHANTOM_PREFIX if label.startswith(PHANTOM_PREFIX) else ""


def _describe_segment(
    number: int, subject: Subject, sample_id: str
) -> highdicom.seg.SegmentDescription:
    types = highdicom.seg.SegmentAlgorithmTypeValues
    algorithm = highdicom.AlgorithmIdentificationSequence(
        name=f"Quorum {subject.algorithm}"[:MAX_LABEL_LENGTH],
        family=codes.cid7162.ArtificialIntelligence,
        version=__version__,
    )
    return highdicom.seg.SegmentDescription(
        segment_number=number,
        segment_label=subject.label,
        segmented_property_category=_ABNORMAL_STRUCTURE,
        segmented_property_type=_NODULE,
        algorithm_type=types.AUTOMATIC if subject.is_automatic else types.SEMIAUTOMATIC,
        algorithm_identification=algorithm,
        tracking_uid=_new_uid(),
        tracking_id=f"{sample_id} {subject.label}"[:MAX_LABEL_LENGTH],
        anatomic_regions=[_LUNG],
    )


def _measurement_group(
    seg: highdicom.seg.Segmentation, segment_number: int, identifier: str, size: MaskSize
) -> highdicom.sr.VolumetricROIMeasurementsAndQualitativeEvaluations:
    """Return the measurements of one segment (TID 1411)."""
    # highdicom's `from_segmentation` looks for each frame's segment; a single one is stated once.
    series_uid = seg.ReferencedSeriesSequence[0].SeriesInstanceUID
    segment = highdicom.sr.ReferencedSegment(
        seg.SOPClassUID,
        seg.SOPInstanceUID,
        segment_number,
        source_series=highdicom.sr.SourceSeriesForSegmentation(series_uid),
    )
    volume = highdicom.sr.Measurement(
        name=codes.SCT.Volume, value=round(size.volume_mm3, 3), unit=codes.UCUM.CubicMillimeter
    )
    long_axis = highdicom.sr.Measurement(
        name=_LONG_AXIS, value=round(size.long_axis_mm, 3), unit=codes.UCUM.Millimeter
    )
    tracking_uid = seg.SegmentSequence[segment_number - 1].TrackingUID
    return highdicom.sr.VolumetricROIMeasurementsAndQualitativeEvaluations(
        tracking_identifier=highdicom.sr.TrackingIdentifier(tracking_uid, identifier),
        referenced_segment=segment,
        finding_type=_NODULE,
        finding_category=_ABNORMAL_STRUCTURE,
        finding_sites=[highdicom.sr.FindingSite(anatomic_location=_LUNG)],
        measurements=[volume, long_axis],
    )


def _make_report(
    headers: Sequence[Dataset],
    segs: Sequence[highdicom.seg.Segmentation],
    groups: Sequence[highdicom.sr.VolumetricROIMeasurementsAndQualitativeEvaluations],
    comment: str,
) -> highdicom.sr.Comprehensive3DSR:
    """Return a measurement report (TID 1500) for the segmentations of one series."""
    device = highdicom.sr.DeviceObserverIdentifyingAttributes(uid=_new_uid(), name=_MANUFACTURER)
    observer = highdicom.sr.ObserverContext(
        observer_type=codes.DCM.Device, observer_identifying_attributes=device
    )
    report = highdicom.sr.MeasurementReport(
        observation_context=highdicom.sr.ObservationContext(observer_device_context=observer),
        procedure_reported=_CT_CHEST,
        imaging_measurements=groups,
        title=codes.DCM.ImagingMeasurementReport,
    )
    if comment:
        report[0].ContentSequence.append(_comment_item(comment))

    document = highdicom.sr.Comprehensive3DSR(
        evidence=[*segs, *headers],
        content=report[0],
        series_instance_uid=_new_uid(),
        series_number=_SR_SERIES_NUMBER,
        sop_instance_uid=_new_uid(),
        instance_number=1,
        manufacturer=_MANUFACTURER,
        is_complete=True,
    )
    prefix = _phantom_prefix(str(segs[0].SeriesDescription))
    document.SeriesDescription = f"{prefix}Quorum nodule measurements"
    return document


def _comment_item(comment: str) -> highdicom.sr.ContainerContentItem:
    """Return free text in the container that TID 1500 has for it."""
    contains = highdicom.sr.RelationshipTypeValues.CONTAINS
    text = highdicom.sr.TextContentItem(codes.DCM.Comment, comment, relationship_type=contains)
    container = highdicom.sr.ContainerContentItem(
        _QUALITATIVE_EVALUATIONS, relationship_type=contains
    )
    container.ContentSequence = highdicom.sr.ContentSequence([text])
    return container
