"""DICOM files in any folders: series with their SEG or RTSTRUCT files, or a folder per class."""

import os
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from quorum.cases.aliases import find_cases, unique_aliases
from quorum.cases.label_files import looks_like_mask
from quorum.cases.settings import OpenQuestionError, pattern_line
from quorum.core.data_kinds import label_of
from quorum.core.stand_ins import Identifier, hide
from quorum.core.walking import UnusedFile, walk_files
from quorum.folders.file_table import FileRow, FileTable, FolderQuery, may_be_dicom
from quorum.folders.files import dicom_masks, series_channels, series_volumes
from quorum.folders.files.dicom_images import (
    DicomImage,
    group_images,
    list_dicom_images,
    set_companions_aside,
)
from quorum.folders.files.dicom_index import DicomIndex, index_folder
from quorum.folders.files.grouping import CASE_FIELDS
from quorum.folders.masks import readers
from quorum.images.dicom.files import read_identity
from quorum.images.dicom.image_kinds import is_cross_section
from quorum.images.dicom.search import DicomFile, read_file
from quorum.images.dicom.series_info import SeriesInfo, stored_uid
from quorum.images.limits import BadFile
from quorum.names.files import PART_NAME, published_part, visible_folders
from quorum.names.spellings import person_key

MASK = "mask"
"""Why a file isn't used in prediction: it is a mask."""

# So many files show whether a folder holds DICOM.
_NUM_FILES_TRIED = 20
# So many files of each folder, and so many examinations, show whose images a class's folder holds.
_NUM_FILES_PER_SERIES = 3
_NUM_EXAMINATIONS = 4


class _Examination(NamedTuple):
    patient_id: str
    study_uid: str


def list_files(query: FolderQuery) -> FileTable | None:
    """Return all files that may be DICOM as images, until `read_headers` knows better."""
    paths = list(filter(may_be_dicom, query.paths))
    readable = (path for path in paths if os.access(query.root / path, os.R_OK))
    first_files = (query.root / path for path in islice(readable, _NUM_FILES_TRIED))
    if not any(map(_is_dicom, first_files)):
        return None
    is_by_class = has_classes(query.root)
    rows = []
    for path in paths:
        row = FileRow(path, "image")
        folders = path.split("/")[:-1]
        if folders and PART_NAME.fullmatch(folders[0]):
            row.part = folders.pop(0)
        row.category = folders[0] if is_by_class and folders else ""
        rows.append(row)
    return FileTable(rows, "DICOM's headers", has_dicom=True)


def read_headers(table: FileTable, query: FolderQuery) -> None:
    """Complete the rows of DICOM files: a row per file of each image, and one per segment.

    What the rows say already stays, such as a patient or a reader from a pattern.

    Raises:
        InputError: If patients can't be told apart.
    """
    index = index_folder(query)
    is_own_format = not (table.patterns or any(row.case for row in table.rows))
    rows = [row for row in table.rows if row.role != "unused" and may_be_dicom(row.path)]
    known = [row for row in rows if row.path in index.files]
    mask_rows = [row for row in known if index.files[row.path].is_mask]
    image_rows = [
        row
        for row in known
        if row.role not in ("mask", "field_of_view") and not index.files[row.path].is_mask
    ]
    _add_patients(image_rows, index, table, query)
    readable = [row for row in image_rows if not row.reason and index.files[row.path].frames]
    images = list_dicom_images(readable, index.files, index.uid_of, query.root)
    damaged = [row for row in image_rows if not row.reason and index.files[row.path].fault]
    replaced = readable + _add_damaged_slices(damaged, images, index)

    if query.is_for_prediction:
        for row in mask_rows:
            row.modality = index.files[row.path].info.modality
            row.set_unused(MASK)
        mask_rows = []
    elif table.patterns and not table.patterns.masks:
        mask_rows += _unlisted_masks(mask_rows, image_rows, index)
    masks, images = dicom_masks.link_masks(mask_rows, images, index, query.root)
    images = _choose_images(images, table, query)
    _name_cases(images, image_rows, index)
    segments = dicom_masks.list_segment_rows(masks, images, index, query.root)
    _explain_others([row for row in rows if not row.modality], index, query.root)

    gone = {id(row) for row in replaced} | {id(row) for row in mask_rows if not row.reason}
    others = [row for row in table.rows if id(row) not in gone]
    table.rows = _in_order_of(table.rows, others + _rows_of(images)) + segments
    if is_own_format and not query.is_for_prediction:
        table.rows += _label_maps(images, segments, query)
    readers.name_readers(segments, table, query, may_guess=is_own_format)


def has_2d_images(query: FolderQuery) -> bool:
    """Return whether a folder's first DICOM images are X-rays or the like, and not slices."""
    paths = islice(filter(may_be_dicom, query.paths), _NUM_FILES_TRIED)
    files = [file for path in paths if (file := _read(query.root, path)) and file.frames]
    return bool(files) and not any(is_cross_section(file.frames[0]) for file in files)


def has_classes(root: Path) -> bool:
    """Return whether there is a folder per class: several patients in each, and no volume's mask.

    This is judged by a few files. If all files have the same PatientID, each folder must have
    several examinations instead.
    """
    examinations_by_folder = []
    # A test set may be too small to tell.
    training_parts = (
        part for part in visible_folders(root) if published_part(part.name) == "train"
    )
    for folder in visible_folders(next(training_parts, root)):
        examinations = _first_examinations(folder, allows_2d_masks=True)
        if examinations is None:
            return False
        examinations_by_folder.append(examinations)
    if len(examinations_by_folder) < 2:
        return False

    patients = [{exam.patient_id for exam in exams} for exams in examinations_by_folder]
    studies = [{exam.study_uid for exam in exams} for exams in examinations_by_folder]
    has_several_patient_ids = len(set().union(*patients)) > 1
    ids_by_folder = patients if has_several_patient_ids else studies
    return all(len(ids) > 1 for ids in ids_by_folder)


def has_masks(root: Path) -> bool:
    """Return whether there are SEG or RTSTRUCT files, judged by the first examinations."""
    return _first_examinations(root) is None


def _is_dicom(path: Path) -> bool:
    try:
        read_identity(path)
    except BadFile:
        return False
    return True


def _read(folder: Path, name: str) -> DicomFile | None:
    """Return a DICOM image or mask; None for any other file."""
    try:
        return read_file(folder, name)
    except BadFile:
        return None


def _first_examinations(folder: Path, *, allows_2d_masks: bool = False) -> set[_Examination] | None:
    """Return the examinations of a folder's first images; None if a mask file is met first.

    Headers are read only until they show two patients, or `_NUM_EXAMINATIONS` examinations.
    """
    examinations = set()
    num_read: Counter[Path] = Counter()
    for name in walk_files(folder):
        subfolder = Path(name).parent
        if num_read[subfolder] >= _NUM_FILES_PER_SERIES:
            continue
        file = _read(folder, name)
        if file is None:
            continue
        if file.is_mask:
            if not (allows_2d_masks and has_2d_images(FolderQuery(folder))):
                return None
            continue
        num_read[subfolder] += 1
        examinations.add(_Examination(file.info.patient_id, file.info.study_uid))
        num_patients = len({examination.patient_id for examination in examinations})
        if num_patients > 1 or len(examinations) >= _NUM_EXAMINATIONS:
            break
    return examinations


def _require_several_patient_ids(infos: Sequence[SeriesInfo], root: Path) -> None:
    """Refuse examinations that all have the same PatientID, as after some anonymisations."""
    patient_ids = sorted({info.patient_id for info in infos} - {""})
    num_studies = len({info.study_uid for info in infos} - {""})
    if len(patient_ids) == 1 and num_studies > 1:
        raise OpenQuestionError(
            f"all {num_studies} examinations in {root} have the PatientID {patient_ids[0]}, so "
            "their patients can't be told apart",
            "a different PatientID for each patient, or a regular expression that finds the "
            "patient in each file's path (the suggested one takes the name of the first subfolder)",
            "patient: '^[^/]+'",
        )


def _add_patients(
    rows: Sequence[FileRow], index: DicomIndex, table: FileTable, query: FolderQuery
) -> None:
    """Add the patient, the modality and the kind of data to images' rows."""
    files = [index.files[row.path] for row in rows]
    if not any(row.patient for row in rows):
        table.patient_origin = "DICOM's PatientID"
        if query.settings.patient is None and not query.trusts_patient_ids:
            _require_several_patient_ids([file.info for file in files], query.root)
    has_patients = any(file.data_kind == "scan" for file in files)
    for row, file in zip(rows, files, strict=True):
        row.patient = row.patient or file.info.patient_id or file.info.study_uid
        if file.info.patient_id:
            row.patient_ids["DICOM's PatientID"] = file.info.patient_id
        # DICOM's code for any other.
        row.modality = file.info.modality or "OT"
        row.data_kind = file.data_kind
        if has_patients and label_of(row.data_kind).is_simulated:
            row.reason = row.data_kind
            row.detail = (
                f"its header marks it as a {row.data_kind}, but the other images are of patients"
            )
    if not query.trusts_patient_ids:
        _add_names(rows, index, query.root)


def _add_names(rows: Sequence[FileRow], index: DicomIndex, root: Path) -> None:
    """Add the name and birth date to the `patient_ids`: one person may have two PatientIDs."""
    paths = {row.patient: row.path for row in rows}
    infos = {patient: index.files[path].info for patient, path in paths.items()}
    hide(
        Identifier(info.patient_name, "name", info.series_uid, str(root / paths[patient]))
        for patient, info in infos.items()
        if "^" in info.patient_name
    )
    births = defaultdict(set)
    for info in infos.values():
        births[person_key(info.patient_name)].add(info.birth_date)
    people = {
        patient: f"{info.patient_name} {info.birth_date}"
        for patient, info in infos.items()
        if info.birth_date and "^" in info.patient_name.strip("^")
        # An anonymiser gives one name to people of all ages.
        if len(births[person_key(info.patient_name)]) == 1
    }
    for row in rows:
        row.patient_ids["DICOM's names and birth dates"] = people.get(row.patient, "")


def _add_damaged_slices(
    rows: Sequence[FileRow], images: Sequence[DicomImage], index: DicomIndex
) -> list[FileRow]:
    """Add damaged files to the volumes of their series, which then fail with their reason.

    Returns:
        The rows that were added. Any other gets its reason here.
    """
    volumes = defaultdict(list)
    for image in images:
        if image.frame_set.kind == "volume":
            volumes[index.uid_of[image.first.path], image.first.case].append(image)
    added = []
    for row in rows:
        for image in volumes[index.uid_of[row.path], row.case]:
            image.rows.append(replace(image.first, path=row.path))
        if volumes[index.uid_of[row.path], row.case]:
            added.append(row)
        elif fault := index.files[row.path].fault:
            row.reason, row.detail = fault.reason, f"{row.path}: {fault.detail}"
    return added


def _unlisted_masks(
    listed: Iterable[FileRow], images: Iterable[FileRow], index: DicomIndex
) -> list[FileRow]:
    """Return the mask files of some images' series that the images' pattern doesn't match."""
    paths = {row.path for row in listed}
    series = {index.uid_of[row.path] for row in images}
    return [
        FileRow(path, "mask")
        for path in index.masks["path"]
        if path not in paths and index.uid_of[path] in series
    ]


def _choose_images(
    images: Sequence[DicomImage], table: FileTable, query: FolderQuery
) -> list[DicomImage]:
    """Give a reason to the images that aren't used. Return all, with loops split if need be."""
    set_companions_aside(images, query)
    used = [image for image in images if image.is_used]
    volumes = [image for image in used if image.first.series and image.first.role == "image"]
    declared = tuple(query.settings.channels or ())
    is_models = len(query.model_channels) > 1
    channels = query.model_channels if is_models else declared
    has_channels = any(image.first.channel for image in volumes)
    if len(channels) > 1 and not has_channels:
        series_channels.join_series(volumes, channels, query.model_volumes if is_models else ())
        used = [image for image in used if not image.first.channel and image.is_used]
    elif not has_channels:
        _offer_channels(volumes, table, query)
    series_volumes.choose_volumes(used, query)
    table.volume_choices = {image.first.series: image.choices for image in volumes if image.choices}

    def is_split(image: DicomImage) -> bool:
        return query.splits_loops and image.is_used and image.frame_set.kind == "loop"

    return [
        each for image in images for each in (image.single_frames() if is_split(image) else [image])
    ]


def _offer_channels(volumes: Sequence[DicomImage], table: FileTable, query: FolderQuery) -> None:
    is_settled = (
        query.settings.channels or query.model_channels or table.patterns or table.listed_in
    )
    # A collection is described in batches, and its user has no folder to put a line into.
    if is_settled or query.trusts_patient_ids or query.needs_images is False:
        return
    if names := series_channels.propose_channels(volumes):
        table.offered_channels = pattern_line("channels", names)


def _name_cases(images: Sequence[DicomImage], rows: Iterable[FileRow], index: DicomIndex) -> None:
    """Give the images without a case their series' or their file's name, and their volume's."""
    with_role = [image for image in images if image.first.role != "unused"]
    for siblings in group_images(with_role, lambda image: (image.series, image.first.channel)):
        for image in siblings:
            first = image.first
            if first.channel or (first.case and len(siblings) == 1):
                continue
            is_slices = first.series or len(image.rows) > 1
            own_name = image.frame_set.series_uid if is_slices else _without_suffix(first.path)
            has_own_file = not (first.case or first.segment)
            parts = (first.case or own_name, "" if has_own_file else image.frame_set.name)
            for row in image.rows:
                row.case = " ".join(filter(None, parts))
    # Files that are excluded before they are images: each series is one case.
    for row in rows:
        if row.reason and not (row.case or row.channel):
            frames = index.files[row.path].frames
            is_2d = frames and not is_cross_section(frames[0])
            row.series = "" if is_2d else index.uid_of[row.path]
            row.case = row.series or _without_suffix(row.path)


def _without_suffix(path: str) -> str:
    return str(Path(path).with_suffix(""))


def _rows_of(images: Sequence[DicomImage]) -> list[FileRow]:
    """Return the images' rows. A file that no image uses has one, and a used one no unused row."""
    rows = [row for image in images for row in image.rows]
    with_role = [row for row in rows if row.role != "unused"]
    used_paths = {row.path for row in with_role}
    unused = {row.path: row for row in reversed(rows) if row.path not in used_paths}
    return [*with_role, *unused.values()]


def _in_order_of(listed: Sequence[FileRow], rows: list[FileRow]) -> list[FileRow]:
    place_of = {row.path: place for place, row in enumerate(listed)}
    return sorted(rows, key=lambda row: place_of[row.path])


def _explain_others(rows: Iterable[FileRow], index: DicomIndex, root: Path) -> None:
    """Give a reason to files that are no usable images. Each lost image is an excluded case."""
    unused = {file.path: file for file in index.unused}
    lost = {file.path for file in index.lost_images(root)}
    for row in rows:
        file = unused.get(row.path, UnusedFile(row.path, "a DICOM image can't be a mask"))
        if row.path in lost:
            # An unused file's name mustn't stop a run, even if it isn't UTF-8.
            row.case = os.fsencode(row.path).decode(errors="replace")
            row.reason, row.detail = file.reason, file.detail
        else:
            row.set_unused(file.reason)


def _label_maps(
    images: Sequence[DicomImage], segments: Sequence[FileRow], query: FolderQuery
) -> list[FileRow]:
    """Return the label maps that are named after a case's patient or folder, if it has no mask."""
    firsts = [image.first for image in images if image.first.role == "image"]
    image_of = {row.case: row for row in firsts}
    names: dict[str, list[str]] = defaultdict(list)
    for row in firsts:
        own_name = stored_uid(row.series) or Path(row.path).stem
        names[row.case] += [own_name, row.patient, *row.path.split("/")[:-1]]
    matches = find_cases(query.image_paths, unique_aliases(names))
    segmented = {row.case for row in segments}
    only_case = next(iter(image_of)) if len(image_of) == 1 else ""
    rows = []
    for path in query.image_paths:
        case, rest = matches.get(path) or (only_case, Path(path).name.partition(".")[0])
        if case and case not in segmented and looks_like_mask(query.root / path):
            values = {name: getattr(image_of[case], name) for name in CASE_FIELDS}
            rows.append(FileRow(path, "mask", structure=rest, **values))
    if len({row.case for row in rows}) == len(rows):
        for row in rows:
            row.structure = ""
    return rows
