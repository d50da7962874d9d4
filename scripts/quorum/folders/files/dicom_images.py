"""Turn the rows of DICOM files into images, and set aside what only accompanies them."""

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from quorum.folders.file_table import FileRow, FolderQuery
from quorum.images.dicom.files import SliceHeader
from quorum.images.dicom.frame_sets import FrameSet, find_frame_sets
from quorum.images.dicom.search import DicomFile, digest_below
from quorum.images.dicom.series_info import VOLUME_MARK
from quorum.images.limits import BadFile

_SINGLE_SLICE = BadFile("no volume", "it is a single slice")
_BESIDE_VOLUMES = BadFile("2D image beside volumes", "it is a 2D image, but the others are volumes")


@dataclass(eq=False)
class DicomImage:
    """A volume, a 2D image or a loop in a folder.

    Attributes:
        frame_set: Its frames.
        series: What it shares with the other volumes of its series, and with nothing else.
        rows: A row of its own for each of its files.
        is_labelled: Whether a SEG or an RTSTRUCT refers to it.
        is_named: Whether a setting, a model or a table of files names its series' volume.
        choices: If it only stands for its series, the names of the volumes that could as well.
    """

    frame_set: FrameSet
    series: str
    rows: list[FileRow]
    is_labelled: bool = False
    is_named: bool = False
    choices: tuple[str, ...] = ()

    @property
    def first(self) -> FileRow:
        """The first of its rows, which all have its case, patient and channel."""
        return self.rows[0]

    @property
    def is_used(self) -> bool:
        """Whether it is neither unused nor excluded."""
        return not self.first.reason

    @property
    def examination(self) -> tuple[str, str]:
        """Its patient and its case. Without a case, its study's UID stands for one."""
        row = self.first
        return row.patient, row.case or self.frame_set.frames[0].info.study_uid or row.patient

    def set_unused(self, reason: str) -> None:
        """Take the role of its rows away."""
        for row in self.rows:
            row.set_unused(reason)

    def exclude(self, reason: str, detail: str) -> None:
        """Give its rows the reason why its case is excluded."""
        for row in self.rows:
            row.reason, row.detail = reason, detail

    def single_frames(self) -> list[DicomImage]:
        """Return each frame of a loop as an image."""
        return [
            DicomImage(each, self.series, [_row_of_2d(self.first, each)])
            for each in self.frame_set.single_frames()
        ]


def list_dicom_images(
    rows: Sequence[FileRow], files: Mapping[str, DicomFile], uid_of: Mapping[str, str], root: Path
) -> list[DicomImage]:
    """Return the images in some files. What a pattern puts into different cases is never joined.

    Args:
        rows: Those of readable DICOM images. One that names a `segment` stands for that volume.
        files: Their headers, by path.
        uid_of: Their series, by path.
        root: The folder.
    """
    # Some anonymisers give each file of a series another study.
    info_of = {uid_of[row.path]: files[row.path].info for row in rows}
    groups: dict[Hashable, dict[str, list[FileRow]]] = defaultdict(lambda: defaultdict(list))
    for row in rows:
        info = info_of[uid_of[row.path]]
        place = (info.patient_id, info.study_uid, row.role, row.case, row.channel, row.segment)
        groups[place][uid_of[row.path]].append(row)

    num_places = Counter(uid for group in groups.values() for uid in group)
    num_seen: Counter[str] = Counter()
    images: list[DicomImage] = []
    for group in groups.values():
        row_of = {row.path: row for members in group.values() for row in members}
        frames = {
            uid: [frame for row in members for frame in files[row.path].frames]
            for uid, members in group.items()
        }
        first = next(iter(row_of.values()))
        frame_sets = _as_listed(find_frame_sets(frames, digest_below(root)), first)
        num_seen.update(group.keys())
        for siblings in _by_series(frame_sets):
            uid = siblings[0].series_uid
            is_divided = num_places[uid] > 1 and not first.segment
            series = f"{uid}+{num_seen[uid]}" if is_divided else uid
            images += _series_images(siblings, series, row_of, frames[uid], is_divided)
    return images


def set_companions_aside(images: Sequence[DicomImage], query: FolderQuery) -> None:
    """Leave localizers, screenshots and the like unused.

    If a mask refers to one, or its examination has nothing else, its case is excluded instead.
    Lone slices are 2D images if most of the folder's are 2D.
    """
    examinations = list(group_images(images, lambda image: image.examination))
    is_2d = _is_mostly_2d(examinations)
    for examination in examinations:
        has_volume = any(map(_is_usable_volume, examination))
        is_2d_spare = has_volume and not (is_2d or query.is_for_prediction)
        faults = {image: _fault_of(image, is_2d, is_2d_spare) for image in examination}
        if all(faults.values()) and examination[0].first.case:
            # A pattern chose them, so a guess doesn't count against them.
            faults |= {image: None for image in examination if _is_spare_volume(image)}
        has_others = not all(faults.values())
        for siblings in group_images(examination, lambda image: image.series):
            for image in siblings:
                if (fault := faults[image]) is None:
                    continue
                if image.is_labelled or (image is siblings[0] and not has_others):
                    image.exclude(fault.reason, f"{image.first.path}: {fault.detail}")
                else:
                    image.set_unused(fault.reason)
            # One excluded image is enough to say why a pattern's case has none.
            has_others |= bool(examination[0].first.case)


def group_images(
    images: Iterable[DicomImage], key: Callable[[DicomImage], Hashable]
) -> Iterable[list[DicomImage]]:
    """Return the images in groups of the same key."""
    groups = defaultdict(list)
    for image in images:
        groups[key(image)].append(image)
    return groups.values()


def _as_listed(frame_sets: list[FrameSet], row: FileRow) -> list[FrameSet]:
    """Return the images among some files that their row stands for."""
    only = frame_sets[0]
    if len(frame_sets) == 1 and row.case and len(only.frames) == 1 and only.fault:
        # A slice that has lost its position is still a 2D image, if it is a case of its own.
        return [replace(only, fault=None) if only.fault.reason == "no geometry" else only]
    if not row.segment:
        return frame_sets
    if len(frame_sets) == 1:
        frame_sets = (
            only.single_frames() if only.kind == "loop" else [replace(only, name=row.segment)]
        )
    named = [replace(each, fault=None) for each in frame_sets if each.is_called(row.segment)]
    unknown = BadFile("unknown volume", f"its series has no volume or frame called {row.segment}")
    return named or [replace(only, fault=unknown, is_spare=False)]


def _by_series(frame_sets: Sequence[FrameSet]) -> Iterable[list[FrameSet]]:
    groups = defaultdict(list)
    for frame_set in frame_sets:
        groups[frame_set.series_uid].append(frame_set)
    return groups.values()


def _series_images(
    frame_sets: Sequence[FrameSet],
    series: str,
    row_of: Mapping[str, FileRow],
    own_frames: Sequence[SliceHeader],
    is_divided: bool,
) -> Iterator[DicomImage]:
    """Yield a series' images with their rows. `is_divided` says that it has further files."""
    num_images_in = Counter(path for each in frame_sets for path in each.paths)
    all_paths = sorted({frame.path for frame in own_frames} | num_images_in.keys())
    for frame_set in frame_sets:
        paths = frame_set.paths
        if frame_set.kind != "volume":
            rows = [_row_of_2d(row_of[path], frame_set) for path in paths]
            is_alone = frame_set.kind != "slice" or bool(row_of[paths[0]].segment)
            yield DicomImage(
                frame_set, f"{series} {paths[0]} {frame_set.name}" if is_alone else series, rows
            )
            continue
        is_series = len(frame_set.frames) == len(own_frames) and len(frame_sets) == 1
        is_whole = is_series and not (is_divided or frame_set.name)
        uid = series if is_whole else f"{series}{VOLUME_MARK}{frame_set.name}"
        # A volume that shares its files is only found again among all files of its series.
        if any(num_images_in[path] > 1 for path in paths) or row_of[paths[0]].segment:
            paths += sorted(set(all_paths) - set(paths))
        rows = [replace(row_of[path], series=uid, segment=frame_set.name) for path in paths]
        # A volume that a table names has no siblings to be chosen among.
        listed_name = row_of[paths[0]].segment
        yield DicomImage(frame_set, f"{series}{listed_name}", rows, is_named=bool(listed_name))


def _row_of_2d(row: FileRow, frame_set: FrameSet) -> FileRow:
    frame = frame_set.frames[0]
    is_one_of_several = len(frame_set.frames) == 1 and frame.stored_pixels.num_frames > 1
    if is_one_of_several:
        return replace(row, frame_index=frame.frame_index, segment=frame_set.name)
    return replace(row)


def _is_mostly_2d(examinations: Sequence[Sequence[DicomImage]]) -> bool:
    """Return whether most masks are on 2D images or, failing that, most examinations are 2D."""
    usable = [[image for image in each if not image.frame_set.fault] for each in examinations]
    labelled = Counter(
        _is_usable_volume(image) for images in usable for image in images if image.is_labelled
    )
    examined = Counter(any(map(_is_usable_volume, images)) for images in usable if images)
    return (labelled[False], examined[False]) > (labelled[True], examined[True])


def _is_usable_volume(image: DicomImage) -> bool:
    return image.frame_set.kind == "volume" and not image.frame_set.fault


def _is_spare_volume(image: DicomImage) -> bool:
    return image.frame_set.kind == "volume" and image.frame_set.is_spare


def _fault_of(image: DicomImage, is_folder_2d: bool, is_2d_spare: bool) -> BadFile | None:
    frame_set = image.frame_set
    if frame_set.fault and not (frame_set.is_spare and image.is_labelled):
        return frame_set.fault
    if frame_set.kind == "slice" and len(frame_set.frames) > 1:
        detail = f"all of its {len(frame_set.frames)} slices have the same position"
        return BadFile("no volume", detail)
    if frame_set.kind == "slice":
        return None if is_folder_2d else _SINGLE_SLICE
    is_spare = frame_set.kind != "volume" and is_2d_spare and not image.is_labelled
    return _BESIDE_VOLUMES if is_spare else None
