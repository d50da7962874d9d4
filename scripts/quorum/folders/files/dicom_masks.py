"""Lay each SEG and RTSTRUCT on the frames that it refers to, and list its segments."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence, Set
from dataclasses import dataclass, field, replace
from pathlib import Path

from quorum.cases.case import Coding
from quorum.cases.settings import SETTINGS_FILE
from quorum.core.errors import Dropped, DropReason
from quorum.folders.file_table import FileRow
from quorum.folders.files.dicom_images import DicomImage
from quorum.folders.files.dicom_index import DicomIndex
from quorum.folders.files.grouping import CASE_FIELDS
from quorum.folders.masks import readers
from quorum.images.dicom.frame_sets import FrameKey, frame_keys
from quorum.images.dicom.search import DicomFile
from quorum.images.dicom.series_info import stored_uid
from quorum.images.dicom_masks.reading import DicomSegment, list_segments
from quorum.images.dicom_masks.references import References, read_references

_NOT_LISTED = "the series that it belongs to isn't among the images"
_NO_IMAGE = DropReason("no image", "a mask refers to this series, which isn't there")
_UNCLEAR_FRAMES = "unclear frames"
_UNSPECIFIC = "doesn't say which of its series' volumes or frames it was drawn on"


@dataclass(eq=False)
class LinkedMask:
    """A SEG or RTSTRUCT file in a folder.

    Attributes:
        row: Its row, before that is split into segments.
        file: Its header.
        series_uid: The series that it names.
        numbers_on: The images that it was drawn on, each with the numbers of its segments there, or
            None for all.
        doubt: Why it is unclear which of a series' images that is. It then has only the first.
    """

    row: FileRow
    file: DicomFile
    series_uid: str
    numbers_on: dict[DicomImage, Set[int] | None] = field(default_factory=dict)
    doubt: str = ""


def link_masks(
    rows: Iterable[FileRow], images: Sequence[DicomImage], index: DicomIndex, root: Path
) -> tuple[list[LinkedMask], list[DicomImage]]:
    """Find the images of some mask files, and mark these as labelled.

    Returns:
        The masks, and the images, among which a loop with masks is replaced by its labelled frames.
    """
    finder = _ImageFinder(images, index, root)
    masks = [finder.link(row) for row in rows]
    for mask in masks:
        for image in mask.numbers_on:
            image.is_labelled = True
    linked = []
    for image in images:
        labelled_frames = [frame for frame in finder.frames_of.get(image, ()) if frame.is_labelled]
        linked += labelled_frames or [image]
    return masks, linked


def list_segment_rows(
    masks: Sequence[LinkedMask], images: Sequence[DicomImage], index: DicomIndex, root: Path
) -> list[FileRow]:
    """Return the segments of some masks, each in the case of its image.

    A file without such an image gets a reason in its own row instead. If an image has both SEG and
    RTSTRUCT files, only the SEG files count: they often hold the same masks, voxel by voxel.
    """
    with_seg = {image for mask in masks if _coding(mask.file) == "SEG" for image in mask.numbers_on}
    used_in = defaultdict(list)
    for image in images:
        if image.first.role != "unused":
            used_in[image.series].append(image)
    segments = []
    for mask in masks:
        row = mask.row
        row.modality = mask.file.info.modality
        # In a table of files, a mask has a row for each of its cases.
        listed = [image for image in mask.numbers_on if image.first.case == row.case]
        drawn_on = [
            image
            for image in listed or mask.numbers_on
            if used_in[image.series] and (_coding(mask.file) == "SEG" or image not in with_seg)
        ]
        if drawn_on:
            all_segments = _read_segments(mask.file, root)
            for image in drawn_on:
                segments += _rows_in_case(mask, image, all_segments, used_in[image.series])
        elif any(used_in[image.series] for image in mask.numbers_on):
            row.set_unused("its series also has a DICOM SEG, which is used instead")
        elif mask.numbers_on or (mask.series_uid in index.series and not mask.doubt):
            row.set_unused(_NOT_LISTED)
        else:
            row.role, row.case = "mask", mask.series_uid
            row.reason, row.detail = _NO_IMAGE.reason, mask.doubt or _NO_IMAGE.detail
    return segments


def segment_rows(
    file: DicomFile, root: Path, own_frames: Set[FrameKey] | None = None
) -> list[FileRow]:
    """Return a row for each name of a segment in a file, or only for those on some frames."""
    segments = _read_segments(file, root)
    if own_frames is not None:
        references = read_references(root / file.path)
        numbers = {
            number
            for number, planes in references.items()
            if any(plane & own_frames for plane in planes)
        }
        segments = [each for each in segments if numbers and _is_among(each, numbers, references)]
    return _named_rows(FileRow(file.path, "mask"), _coding(file), segments)


class _ImageFinder:
    """Finds the images that masks were drawn on."""

    def __init__(self, images: Sequence[DicomImage], index: DicomIndex, root: Path) -> None:
        self._index = index
        self._root = root
        self.frames_of: dict[DicomImage, list[DicomImage]] = {}
        """The frames of those loops that a mask's series has."""
        self._by_series: dict[str, list[DicomImage]] = defaultdict(list)
        self._by_study: dict[str, list[DicomImage]] = defaultdict(list)
        self._by_file: dict[str, list[DicomImage]] = defaultdict(list)
        self._series_of: dict[DicomImage, set[str]] = {}
        self._number_of = {image: number for number, image in enumerate(images)}
        for image in images:
            frames = image.frame_set.frames
            self._series_of[image] = {index.uid_of[frame.path] for frame in frames}
            self._by_study[frames[0].info.study_uid].append(image)
            for uid in self._series_of[image]:
                self._by_series[uid].append(image)
            for uid in {frame.sop_instance_uid for frame in frames}:
                self._by_file[uid].append(image)

    def link(self, row: FileRow) -> LinkedMask:
        """Return a mask with its images."""
        file = self._index.files[row.path]
        mask = LinkedMask(row, file, self._index.uid_of[row.path])
        candidates = self._by_series.get(mask.series_uid, [])
        is_series_known = mask.series_uid in self._index.series
        if len(candidates) == 1 and candidates[0].first.series == mask.series_uid:
            mask.numbers_on[candidates[0]] = None
            return mask

        references = read_references(self._root / row.path)
        uids = {uid for planes in references.values() for plane in planes for uid, _ in plane}
        referenced = sorted(
            {image for uid in uids for image in self._by_file.get(uid, ())},
            key=self._number_of.__getitem__,
        )
        # Anonymisers may give the series a new UID, or many files the same.
        in_series = [image for image in referenced if mask.series_uid in self._series_of[image]]
        of_patient = [
            image
            for image in referenced
            if image.frame_set.frames[0].info.patient_id == file.info.patient_id
        ]
        if in_series or of_patient:
            self._link_planes(mask, references, in_series or of_patient)
        elif not is_series_known:
            self._guess(mask, self._only_series_of(file))
        elif uids.isdisjoint(each.sop_instance_uid for each in self._index.series[mask.series_uid]):
            if uids and any(image.frame_set.kind in ("image", "loop") for image in candidates):
                mask.doubt = f"the mask {row.path} refers to an image that isn't there"
            else:
                self._guess(mask, candidates)
        return mask

    def _only_series_of(self, mask: DicomFile) -> list[DicomImage]:
        """Return the images of the only series of a mask's study, for an anonymised mask."""
        images = [each for each in self._by_study[mask.info.study_uid] if not each.frame_set.fault]
        uids = {stored_uid(each.frame_set.series_uid) for each in images}
        return images if len(uids) == 1 else []

    def _guess(self, mask: LinkedMask, candidates: Sequence[DicomImage]) -> None:
        """Link a mask whose references say nothing. Positions are compared later, on reading."""
        usable = [image for image in candidates if not image.frame_set.fault] or list(candidates)
        if usable:
            mask.numbers_on[usable[0]] = None
            if len(usable) > 1 or usable[0].frame_set.kind == "loop":
                mask.doubt = _UNSPECIFIC

    def _link_planes(
        self, mask: LinkedMask, references: References, candidates: Sequence[DicomImage]
    ) -> None:
        # A list of all the series' files may include its localizer.
        candidates = [image for image in candidates if not image.frame_set.fault] or candidates
        images_with: dict[FrameKey, list[DicomImage]] = defaultdict(list)
        for image in self._without_loops(candidates):
            for key in frame_keys(image.frame_set.frames):
                images_with[key].append(image)
        numbers_on = defaultdict(set)
        for number, planes in references.items():
            hits = [{image for key in plane for image in images_with[key]} for plane in planes]
            if doubt := _doubt_about(hits, planes):
                mask.numbers_on, mask.doubt = {candidates[0]: None}, doubt
                return
            for image in set().union(*hits):
                numbers_on[image].add(number)
        empty = {number for number, planes in references.items() if not planes}
        for image in self._without_loops(candidates):
            if image in numbers_on:
                mask.numbers_on[image] = numbers_on[image] | empty

    def _without_loops(self, images: Iterable[DicomImage]) -> list[DicomImage]:
        single = []
        for image in images:
            if image.frame_set.kind == "loop" and image not in self.frames_of:
                self.frames_of[image] = image.single_frames()
            single += self.frames_of.get(image, [image])
        return single


def _doubt_about(hits: Sequence[Set[DicomImage]], planes: Sequence[Set[FrameKey]]) -> str:
    """Return why a segment can't be placed, given the images that each of its planes refers to."""
    if any(len(images) > 1 for images in hits):
        return _UNSPECIFIC
    drawn_on: set[DicomImage] = set().union(*hits)
    volumes = {image for image in drawn_on if image.frame_set.kind == "volume"}
    if any(plane and not images for plane, images in zip(planes, hits, strict=True)):
        if volumes:
            return "also refers to slices that aren't among the images"
        # Only a pattern may choose some slices of a volume as 2D images.
        if any(image.frame_set.kind == "slice" and not image.first.case for image in drawn_on):
            return "was drawn on a volume, of which only a single slice is there"
    if len(volumes) < 2:
        return ""
    drawn = set().union(*planes)
    positions = Counter(
        frame.position_lps_mm
        for image in volumes
        for frame in image.frame_set.frames
        if frame_keys([frame]) & drawn
    )
    is_scattered = max(positions.values()) == 1
    return "refers to other volumes of its series on each slice" if is_scattered else ""


def _rows_in_case(
    mask: LinkedMask,
    image: DicomImage,
    segments: Sequence[DicomSegment],
    used: Sequence[DicomImage],
) -> list[FileRow]:
    """Return a mask's rows for one of its images; `used` are those of its series with a role."""
    is_used = image in used
    case = (image if is_used else used[0]).first
    # A pattern of images with {channel} also matches a folder of masks.
    row = replace(mask.row, channel="", **{name: getattr(case, name) for name in CASE_FIELDS})
    name = image.frame_set.name
    # If the user has said which volumes to learn from, a mask needn't say more.
    is_chosen = bool(case.series) and bool(case.channel or used[0].is_named)
    if mask.doubt and not is_chosen:
        row.reason = _UNCLEAR_FRAMES
        row.detail = f"the mask {row.path} {mask.doubt}"
        if case.series and name:
            row.detail += f"; name its volume in {SETTINGS_FILE}, as in `channels: [{name}]`"
    elif not (is_used or mask.doubt):
        row.reason = "mask on another volume"
        row.detail = f"the mask {row.path} was drawn on the volume {name}, which isn't used"
    numbers = mask.numbers_on[image]
    on_image = [each for each in segments if numbers is None or each.number in numbers]
    return _named_rows(row, _coding(mask.file), on_image)


def _is_among(segment: DicomSegment, numbers: Collection[int], references: References) -> bool:
    return segment.number in numbers or not references.get(segment.number)


def _read_segments(file: DicomFile, root: Path) -> list[DicomSegment]:
    try:
        return list_segments(root / file.path)
    except Dropped:
        # Reading these masks fails in the same way, which gives the reason.
        return [DicomSegment(0, name) for name in file.structures]


def _named_rows(file: FileRow, coding: Coding, segments: Sequence[DicomSegment]) -> list[FileRow]:
    """Return a row for each name among a file's segments."""
    name_counts = Counter(segment.name for segment in segments)
    numbers = defaultdict(list)
    for number, name, description in segments:
        # Converters write a kind of tissue as the label, and the ROI's name as the description.
        is_described = name_counts[name] > 1 and readers.may_name_a_reader(description)
        numbers[description if is_described else name or f"segment {number}"].append(number)
    return [
        replace(file, role="mask", segment=name, numbers=tuple(numbers[name]), coding=coding)
        for name in numbers
        if file.segment in ("", name)
    ]


def _coding(file: DicomFile) -> Coding:
    return "SEG" if file.info.modality == "SEG" else "RTSTRUCT"
