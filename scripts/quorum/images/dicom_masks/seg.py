"""Write DICOM Segmentations (SEG) and measurement reports (SR, TID 1500) from stored headers."""

import contextlib
import logging
import warnings
from collections.abc import Iterator, Sequence
from pathlib import Path

import highdicom
import numpy as np
from pydicom.dataset import Dataset
from pydicom.sr.codedict import codes
from pydicom.sr.coding import Code
from pydicom.uid import UID, generate_uid

from quorum import __version__
from quorum.core.arrays import BoolArray
from quorum.core.data_kinds import prefix_in
from quorum.images.dicom_masks.exported_masks import (
    MAX_LABEL_LENGTH,
    Kind,
    MaskSize,
    NoduleMasks,
    Subject,
)
from quorum.images.dicom_masks.sources import (
    on_stored_slice,
    refer_to_frames,
    state_slice_step,
    stored_files,
)

# highdicom logs every module that it copies.
logging.getLogger("highdicom").setLevel(logging.WARNING)
# Anonymised patients have names of one word.
warnings.filterwarnings("ignore", message="The string .* is unlikely to represent the intended pe")

MANUFACTURER = "Quorum"

# Source: DICOM PS3.16 CID 7150 and 7159; the same codes as IDC's segmentations of LIDC-IDRI.
_ABNORMAL_STRUCTURE = Code("49755003", "SCT", "Morphologically Abnormal Structure")
_FINDING_TYPES: dict[Kind, Code] = {
    "nodule": Code("27925004", "SCT", "Nodule"),
    "mass": Code("4147007", "SCT", "Mass"),
    "indeterminate opacity": Code("52988006", "SCT", "Lesion"),
}
_LUNG = Code("39607008", "SCT", "Lung")
_LONG_AXIS = Code("103339001", "SCT", "Long Axis")
_CT_CHEST = Code("24627-2", "LN", "CT Chest")
_QUALITATIVE_EVALUATIONS = Code("C0034375", "UMLS", "Qualitative Evaluations")

# What highdicom and pydicom raise for a header that they don't accept.
_HEADER_ERRORS = (AttributeError, LookupError, TypeError, ValueError)

# ASSUME: series numbers above those used by scanners (LIDC-IDRI's are below 4,000).
_SEG_SERIES_NUMBER = 9100
_SR_SERIES_NUMBER = 9200


def write_dicom(
    headers: Sequence[Dataset],
    subjects: Sequence[Subject],
    nodules: Sequence[NoduleMasks],
    folder: Path,
    *,
    comment: str = "",
) -> list[str]:
    """Write a SEG for each nodule of a series, and one SR with their sizes.

    DICOM has no empty segments, so empty masks are left out.

    Args:
        headers: From `series_headers` or `scan_headers`.
        subjects: Who made each of a nodule's masks.
        nodules: Each becomes `<name>.seg.dcm`. The SR is named after what precedes the first `-` in
            their names, which stands for the series.
        folder: An existing folder.
        comment: Free text at the end of the SR.

    Returns:
        A line for each file that couldn't be made. The others are written all the same.
    """
    segs = []
    groups = []
    failures: list[str] = []
    for number, nodule in enumerate(nodules, start=1):
        path = folder / f"{nodule.name}.seg.dcm"
        with _recording_failure(path, failures):
            touched_headers, masks = _on_stored_slices(nodule, headers)
            nonempty_indices = [index for index, mask in enumerate(masks) if mask.any()]
            if not nonempty_indices:
                continue
            nonempty_subjects = [subjects[index] for index in nonempty_indices]
            seg = make_seg(
                touched_headers,
                masks[nonempty_indices],
                nonempty_subjects,
                sample_id=nodule.name,
                number=number,
                kind=nodule.kind,
            )
            state_slice_step(seg, touched_headers, headers)
            seg.save_as(path)
            segs.append(seg)
            for segment_number, index in enumerate(nonempty_indices, start=1):
                name = f"{nodule.name} {subjects[index].label}"
                groups.append(_measurement_group(seg, segment_number, name, nodule.sizes[index]))

    if segs:
        series_name = nodules[0].name.partition("-")[0]
        path = folder / f"{series_name}.sr.dcm"
        with _recording_failure(path, failures):
            _make_report(stored_files(headers), segs, groups, comment).save_as(path)
    return failures


def make_seg(
    headers: Sequence[Dataset],
    masks: BoolArray,
    subjects: Sequence[Subject],
    *,
    sample_id: str,
    number: int,
    kind: Kind = "nodule",
) -> highdicom.seg.Segmentation:
    """Return a DICOM Segmentation of one nodule, with one segment per subject.

    Args:
        headers: Those of the slices that the masks lie on.
        masks: (subjects, slices, rows, columns); none is empty.
        subjects: Who made each mask.
        sample_id: The nodule's name.
        number: Its number in the series, from 1.
        kind: What the segments are coded as.
    """
    labels = [subject.label for subject in subjects]
    prefix = prefix_in(labels[0])
    segmentation = highdicom.seg.Segmentation(
        source_images=headers,
        pixel_array=np.moveaxis(masks, 0, -1).astype(np.uint8),
        segmentation_type=highdicom.seg.SegmentationTypeValues.BINARY,
        segment_descriptions=[
            _describe_segment(segment_number, subject, sample_id, kind)
            for segment_number, subject in enumerate(subjects, start=1)
        ],
        series_instance_uid=new_uid(),
        series_number=_SEG_SERIES_NUMBER + number,
        sop_instance_uid=new_uid(),
        instance_number=1,
        manufacturer=MANUFACTURER,
        manufacturer_model_name="export_masks",
        software_versions=__version__,
        device_serial_number="0",
        # A code string has at most 16 characters, so only the noun is used.
        content_label=kind.split()[-1].upper(),
        content_description=f"{prefix}{kind} {sample_id}",
        content_creator_name="Quorum^Export",
    )
    segmentation.SeriesDescription = f"{prefix}Quorum {kind} {sample_id}"
    refer_to_frames(segmentation, headers)
    return segmentation


def new_uid() -> UID:
    """Return a random UID below 2.25, the root that needs no registration (PS3.5 B.2)."""
    return generate_uid(prefix=None)


@contextlib.contextmanager
def _recording_failure(path: Path, failures: list[str]) -> Iterator[None]:
    """Catch a header error in the `with` block, delete `path`, and add the reason to `failures`."""
    try:
        yield
    except _HEADER_ERRORS as error:
        path.unlink(missing_ok=True)
        failures.append(f"{path.name} can't be made: {' '.join(str(error).split())}")


def _on_stored_slices(
    nodule: NoduleMasks, headers: Sequence[Dataset]
) -> tuple[list[Dataset], BoolArray]:
    """Return the slices that a nodule touches, and its masks (subjects, slices, rows, columns).

    If it touches none, there are no masks either.
    """
    box = [
        (start, start + side)
        for start, side in zip(nodule.start, nodule.masks.shape[1:], strict=True)
    ]
    geometry = nodule.scan.geometry.part(box)
    touched_headers = []
    planes = []
    for header in headers:
        plane = on_stored_slice(nodule.masks, geometry, header)
        if plane.any():
            touched_headers.append(header)
            planes.append(plane)
    return touched_headers, np.stack(planes, axis=1) if planes else np.zeros((0, 0, 0, 0), bool)


def _describe_segment(
    number: int, subject: Subject, sample_id: str, kind: Kind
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
        segmented_property_type=_FINDING_TYPES[kind],
        algorithm_type=types.AUTOMATIC if subject.is_automatic else types.SEMIAUTOMATIC,
        algorithm_identification=algorithm,
        tracking_uid=new_uid(),
        tracking_id=f"{sample_id} {subject.label}"[:MAX_LABEL_LENGTH],
        anatomic_regions=[_LUNG],
    )


def _measurement_group(
    seg: highdicom.seg.Segmentation, segment_number: int, identifier: str, size: MaskSize
) -> highdicom.sr.VolumetricROIMeasurementsAndQualitativeEvaluations:
    """Return the measurements of one segment (TID 1411)."""
    # The reference is built by hand. highdicom's `from_segmentation` looks for a segment number in
    # each frame, but a SEG with a single segment states it only once, for all frames.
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
    description = seg.get_segment_description(segment_number)
    return highdicom.sr.VolumetricROIMeasurementsAndQualitativeEvaluations(
        tracking_identifier=highdicom.sr.TrackingIdentifier(description.tracking_uid, identifier),
        referenced_segment=segment,
        finding_type=description.segmented_property_type,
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
    device = highdicom.sr.DeviceObserverIdentifyingAttributes(uid=new_uid(), name=MANUFACTURER)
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
        series_instance_uid=new_uid(),
        series_number=_SR_SERIES_NUMBER,
        sop_instance_uid=new_uid(),
        instance_number=1,
        manufacturer=MANUFACTURER,
        is_complete=True,
    )
    prefix = prefix_in(str(segs[0].SeriesDescription))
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
