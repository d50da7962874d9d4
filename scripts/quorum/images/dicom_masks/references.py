"""Which frames of its images each plane of a SEG or RTSTRUCT was drawn on."""

from collections.abc import Iterable, Sequence, Set
from pathlib import Path
from typing import TypeAlias

from pydicom.dataset import Dataset

from quorum.images.dicom.elements import FrameElements
from quorum.images.dicom.files import open_header
from quorum.images.dicom.frame_sets import FrameKey
from quorum.images.dicom.limits import check_bounds, count_frames
from quorum.images.limits import BadFile

References: TypeAlias = dict[int, list[frozenset[FrameKey]]]
"""By the number of a segment, the frames that each of its planes refers to."""

_KEYWORDS = (
    "Modality",
    "Rows",
    "Columns",
    "NumberOfFrames",
    "SegmentationType",
    "SegmentSequence",
    "SharedFunctionalGroupsSequence",
    "PerFrameFunctionalGroupsSequence",
    "SourceImageSequence",
    "ReferencedSeriesSequence",
    "ROIContourSequence",
    "ReferencedFrameOfReferenceSequence",
)


def read_references(path: Path) -> References:
    """Return the references of a file; none if it is damaged, which reading its masks reports."""
    try:
        with open_header(path, _KEYWORDS) as (_, header):
            return references_of(header)
    except BadFile:
        return {}


def references_of(mask: Dataset) -> References:
    """Return a data set's references. A plane without its own has those of the whole file.

    A SEG's planes are its frames, and an RTSTRUCT's its `closed_contours`, in their order.
    """
    return _of_seg(mask) if mask.get("Modality") == "SEG" else _of_rtstruct(mask)


def are_on_frames(planes: Sequence[Set[FrameKey]], frames: Set[FrameKey]) -> list[bool]:
    """Return which planes of a segment count for an image: those that refer to it, or else all."""
    are_own = [bool(plane & frames) for plane in planes]
    return are_own if any(are_own) else [True] * len(planes)


def closed_contours(roi: Dataset) -> list[Dataset]:
    """Return the contours of an item of ROIContourSequence that enclose an area."""
    return [
        contour
        for contour in roi.get("ContourSequence") or ()
        if str(contour.get("ContourGeometricType") or "CLOSED").startswith("CLOSED")
    ]


def _of_seg(seg: Dataset) -> References:
    check_bounds(seg)
    in_series = _items(seg.get("ReferencedSeriesSequence"), "ReferencedInstanceSequence")
    of_file = _frames_in(seg.get("SourceImageSequence") or in_series)
    references: References = {int(item.SegmentNumber): [] for item in seg.SegmentSequence}
    for frame in range(count_frames(seg)):
        elements = FrameElements(seg, frame)
        derivations = [each for each in elements.datasets[:-1] if "SourceImageSequence" in each]
        frames = _frames_in(_items(derivations[:1], "SourceImageSequence")) or of_file
        # A frame of a label map holds all segments.
        is_label_map = seg.SegmentationType == "LABELMAP"
        for number in (
            list(references) if is_label_map else [elements.get("ReferencedSegmentNumber")]
        ):
            references.setdefault(number, []).append(frames)
    return references


def _of_rtstruct(rtstruct: Dataset) -> References:
    items = rtstruct.get("ReferencedFrameOfReferenceSequence")
    for keyword in ("RTReferencedStudySequence", "RTReferencedSeriesSequence"):
        items = _items(items, keyword)
    of_file = _frames_in(_items(items, "ContourImageSequence"))
    return {
        int(roi.ReferencedROINumber): [
            _frames_in(contour.get("ContourImageSequence") or ()) or of_file
            for contour in closed_contours(roi)
        ]
        for roi in rtstruct.ROIContourSequence
    }


def _items(parents: Iterable[Dataset] | None, keyword: str) -> list[Dataset]:
    return [item for parent in parents or () for item in parent.get(keyword) or ()]


def _frames_in(items: Iterable[Dataset]) -> frozenset[FrameKey]:
    frames: set[FrameKey] = set()
    for item in items:
        numbers = item.get("ReferencedFrameNumber") or []
        indices: list[int | None] = [
            int(each) - 1 for each in ([numbers] if isinstance(numbers, int) else numbers)
        ]
        if uid := item.get("ReferencedSOPInstanceUID"):
            frames.update((str(uid), index) for index in indices or [None])
    return frozenset(frames)
