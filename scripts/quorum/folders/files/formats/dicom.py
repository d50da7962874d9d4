"""DICOM files in any folders: series with their SEG or RTSTRUCT files, or a folder per class."""

import json
import os
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import islice
from pathlib import Path
from typing import NamedTuple

import pandas as pd
from pydicom.dataset import Dataset

from quorum.core.data_kinds import label_of
from quorum.core.errors import Dropped
from quorum.core.stand_ins import Identifier, hide
from quorum.core.walking import UnusedFile, is_hidden, walk_files
from quorum.folders.cases import Coding
from quorum.folders.file_table import FileRow, FileTable, FolderQuery, may_be_dicom
from quorum.folders.files import series_channels
from quorum.folders.files.dicom_identifiers import list_identifiers
from quorum.folders.files.grouping import CASE_FIELDS
from quorum.folders.files.pairing import find_case, unique_aliases
from quorum.folders.masks import readers
from quorum.folders.names import PART_NAME, published_part, visible_folders
from quorum.folders.settings import OpenQuestionError, pattern_line
from quorum.folders.spellings import person_key
from quorum.folders.voxels.label_files import looks_like_mask
from quorum.images.dicom.files import MASK_MODALITIES, STACK_MODALITIES, read_identity
from quorum.images.dicom.series_info import series_info
from quorum.images.dicom_masks.reading import DicomSegment, list_segments
from quorum.images.limits import BadFile
from quorum.images.local_files import DAMAGE_REASONS

# Unused files that nobody misses.
_HARMLESS_REASONS = ("other modality", "same instance twice")
# So many files show whether a folder holds DICOM.
_NUM_FILES_TRIED = 20
# So many files of each folder, and so many examinations, show whose images a class's folder holds.
_NUM_FILES_PER_SERIES = 3
_NUM_EXAMINATIONS = 4


@dataclass(frozen=True, eq=False)
class DicomIndex:
    """The DICOM files below a folder."""

    images: pd.DataFrame
    """The images' rows of the table `files`."""
    masks: pd.DataFrame
    """The rows of SEG and RTSTRUCT files."""
    unused: Sequence[UnusedFile]


class _Examination(NamedTuple):
    patient_id: str | None
    study_uid: str | None


def list_files(query: FolderQuery) -> FileTable | None:
    """Return all files that may be DICOM as images, until `read_headers` knows better."""
    paths = list(filter(may_be_dicom, query.paths))
    readable = (path for path in paths if os.access(query.root / path, os.R_OK))
    first_files = (query.root / path for path in islice(readable, _NUM_FILES_TRIED))
    if all(_identify(path) is None for path in first_files):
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
    """Complete the rows of DICOM files. A SEG or RTSTRUCT file becomes a row per segment.

    What the rows say already stays, such as a patient or a reader from a pattern.

    Raises:
        InputError: If patients can't be told apart.
    """
    index = index_folder(query)
    is_own_format = not (table.patterns or any(row.case for row in table.rows))
    rows = [row for row in table.rows if row.role != "unused" and may_be_dicom(row.path)]
    with_pixels = [row for row in rows if row.role in ("image", "target")]
    images = _complete_images(with_pixels, index, table, query)
    mask_paths = set(index.masks["path"])
    files = [row for row in rows if row.path in mask_paths]
    if table.patterns and not table.patterns.masks:
        listed = {row.path for row in files}
        paths = index.masks["path"][index.masks["series_uid"].isin(images)]
        files += [FileRow(path, "mask") for path in paths if path not in listed]
    segments = _list_segments(files, images, index, query.root)
    _explain_others([row for row in rows if not row.modality], index, query.root)

    replaced = {id(row) for row in files if not row.reason}
    table.rows = [row for row in table.rows if id(row) not in replaced] + segments
    if is_own_format:
        table.rows += _label_maps(images, segments, query)
    readers.name_readers(segments, table, query, may_guess=is_own_format)


def read_image_headers(table: FileTable, query: FolderQuery) -> None:
    """Complete the rows of DICOM images as `read_headers` does, but leave masks unused."""
    index = index_folder(query)
    rows = [row for row in table.with_role("image") if may_be_dicom(row.path)]
    _complete_images(rows, index, table, query)
    _explain_others([row for row in rows if not row.modality], index, query.root)


def _segment_rows(file: FileRow, header: Mapping[str, str], root: Path) -> list[FileRow]:
    """Return a row for each name of a segment in a file; `header` is its row in `files`."""
    try:
        segments = list_segments(root / file.path)
    except Dropped:
        # Reading these masks fails in the same way, which gives the reason.
        segments = [DicomSegment(0, name) for name in json.loads(header["structures"])]
    name_counts = Counter(segment.name for segment in segments)
    numbers = defaultdict(list)
    for number, name, description in segments:
        # Converters write a kind of tissue as the label, and the ROI's name as the description.
        is_described = name_counts[name] > 1 and readers.may_name_a_reader(description)
        numbers[description if is_described else name or f"segment {number}"].append(number)
    coding: Coding = "SEG" if header["modality"] == "SEG" else "RTSTRUCT"
    return [
        replace(file, role="mask", segment=name, numbers=tuple(numbers[name]), coding=coding)
        for name in numbers
        if file.segment in ("", name)
    ]


def segments_by_series(masks: pd.DataFrame, root: Path) -> dict[str, list[FileRow]]:
    """Return the segments in SEG and RTSTRUCT files (rows of the table `files`), by series."""
    rows: dict[str, list[FileRow]] = defaultdict(list)
    for header in masks.to_dict("records"):
        rows[header["series_uid"]] += _segment_rows(FileRow(header["path"], "mask"), header, root)
    return dict(rows)


def index_folder(query: FolderQuery) -> DicomIndex:
    """Return the headers of all files below a folder, as they were when a query first asked.

    From here on, no message shows the folder's identifiers.
    """
    files, unused = query.read_index(query.root)
    images = files[files["kind"] == "dicom"]
    hide(list_identifiers(images, query.root))
    return DicomIndex(images, files[files["kind"] == "mask"], unused)


def has_classes(root: Path) -> bool:
    """Return whether there is a folder per class: several patients in each, and no masks.

    This is judged by a few files. If all files have the same PatientID, each folder must have
    several examinations instead.
    """
    examinations_by_folder = []
    # A test set may be too small to tell.
    training_parts = (
        part for part in visible_folders(root) if published_part(part.name) == "train"
    )
    for folder in visible_folders(next(training_parts, root)):
        examinations = _first_examinations(folder)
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


def _identify(path: Path) -> Dataset | None:
    """Return the ids and the modality in a DICOM file's header; None for any other file."""
    try:
        return read_identity(path)
    except BadFile:
        return None


def _first_examinations(folder: Path) -> set[_Examination] | None:
    """Return the examinations of a folder's first images; None if a mask file is met first.

    Headers are read only until they show two patients, or `_NUM_EXAMINATIONS` examinations.
    """
    examinations = set()
    num_read: Counter[Path] = Counter()
    for name in walk_files(folder):
        subfolder = Path(name).parent
        if num_read[subfolder] >= _NUM_FILES_PER_SERIES:
            continue
        header = _identify(folder / name)
        if not header:
            continue
        if header.get("Modality") in MASK_MODALITIES:
            return None
        # A DICOMDIR has no pixels, and no patient of its own.
        if not header.get("Rows"):
            continue
        num_read[subfolder] += 1
        examinations.add(_Examination(header.get("PatientID"), header.get("StudyInstanceUID")))
        num_patients = len({examination.patient_id for examination in examinations})
        if num_patients > 1 or len(examinations) >= _NUM_EXAMINATIONS:
            break
    return examinations


def _require_several_patient_ids(images: pd.DataFrame, root: Path) -> None:
    """Refuse examinations that all have the same PatientID, as after some anonymisations."""
    patient_ids = images["patient_id"].dropna().unique()
    num_studies = images["study_uid"].nunique()
    if len(patient_ids) == 1 and num_studies > 1:
        raise OpenQuestionError(
            f"all {num_studies} examinations in {root} have the PatientID {patient_ids[0]}, so "
            "their patients can't be told apart",
            "a different PatientID for each patient, or a regular expression that finds the "
            "patient in each file's path (the suggested one takes the name of the first subfolder)",
            "patient: '^[^/]+'",
        )


def _match_masks_to_series(masks: pd.DataFrame, images: pd.DataFrame) -> pd.DataFrame:
    """Return the rows of the mask files to use, each with the UID of the series that it segments.

    An anonymised mask may refer to a UID that no longer exists. If its examination has only one
    series, it is assigned to that series; their positions are compared later, on reading. If a
    series has both SEG and RTSTRUCT files, only the SEG files are kept: they often hold the same
    masks, and define them voxel by voxel.
    """
    known_series = set(images["series_uid"])
    series_by_study = images.groupby("study_uid")["series_uid"].unique()
    only_series = {study: uids[0] for study, uids in series_by_study.items() if len(uids) == 1}
    series_uids = [
        series_uid if series_uid in known_series else only_series.get(study_uid, series_uid)
        for series_uid, study_uid in zip(masks["series_uid"], masks["study_uid"], strict=True)
    ]
    masks = masks.assign(series_uid=series_uids)
    is_seg = masks["modality"] == "SEG"
    series_has_seg = masks["series_uid"].isin(masks.loc[is_seg, "series_uid"])
    return masks[is_seg | ~series_has_seg]


def _headers_of(rows: Iterable[FileRow], headers: pd.DataFrame) -> pd.DataFrame:
    # pandas' isin fails for a name that isn't UTF-8.
    paths = {row.path for row in rows}
    return headers.loc[[path in paths for path in headers["path"]]]


def _complete_images(
    rows: Sequence[FileRow], index: DicomIndex, table: FileTable, query: FolderQuery
) -> dict[str, FileRow]:
    """Add the series, case, channel and patient to images' rows.

    Returns:
        A row of each series that is in use, by its UID.
    """
    headers = _headers_of(rows, index.images)
    if not any(row.patient for row in rows):
        table.patient_origin = "DICOM's PatientID"
        if query.settings.patient is None and not query.trusts_patient_ids:
            _require_several_patient_ids(headers, query.root)
    has_patients = (headers["data_kind"] == "scan").any()
    header_of = {header.path: header for header in headers.itertuples()}
    rows = [row for row in rows if row.path in header_of]
    cases_of_series = defaultdict(set)
    for row in rows:
        cases_of_series[header_of[row.path].series_uid].add(row.case)

    for row in rows:
        header = header_of[row.path]
        # If a pattern makes a case of each slice, the slices are 2D images, like X-rays.
        if header.modality in STACK_MODALITIES and len(cases_of_series[header.series_uid]) == 1:
            row.series = header.series_uid
        patient_id = header.patient_id if isinstance(header.patient_id, str) else header.study_uid
        row.patient = row.patient or patient_id
        if isinstance(header.patient_id, str):
            row.patient_ids["DICOM's PatientID"] = header.patient_id
        row.modality, row.data_kind = header.modality, header.data_kind
        if has_patients and label_of(row.data_kind).is_simulated:
            row.reason, row.detail = (
                row.data_kind,
                f"its header marks it as a {row.data_kind}, but the other images are of patients",
            )
    if not query.trusts_patient_ids:
        _add_names(rows, query.root)
    rows = [row for row in rows if row.role == "image"]
    _join_or_offer([row for row in rows if row.series and not row.reason], headers, table, query)
    for row in rows:
        if not (row.case or row.channel):
            row.case = row.series or str(Path(row.path).with_suffix(""))
    return {row.series: row for row in rows if row.series and row.role == "image"}


def _add_names(rows: Sequence[FileRow], root: Path) -> None:
    """Add the name and birth date to the `patient_ids`: one person may have two PatientIDs."""
    paths = {row.patient: row.path for row in rows}
    headers = {patient: _identify(root / path) for patient, path in paths.items()}
    infos = {patient: series_info(header) for patient, header in headers.items() if header}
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


def _join_or_offer(
    slices: Sequence[FileRow], headers: pd.DataFrame, table: FileTable, query: FolderQuery
) -> None:
    """Join series as the channels that a model or the user names; if nobody does, offer some."""
    if any(row.channel for row in slices):
        return
    declared = tuple(query.settings.channels or ())
    channels = query.model_channels if len(query.model_channels) > 1 else declared
    if len(channels) > 1:
        series_channels.join_series(slices, headers, channels)
        return
    is_settled = declared or query.model_channels or table.patterns or table.listed_in
    # A collection is described in batches, and its user has no folder to put a line into.
    if is_settled or query.trusts_patient_ids or query.needs_images is False:
        return
    if names := series_channels.propose_channels(slices, headers):
        table.offered_channels = pattern_line("channels", names)


def _list_segments(
    files: Sequence[FileRow], images: Mapping[str, FileRow], index: DicomIndex, root: Path
) -> list[FileRow]:
    """Return the segments of SEG and RTSTRUCT files, each in the case of its series."""
    listed = _headers_of(files, index.masks)
    matched = _match_masks_to_series(listed, index.images)
    header_of = {header["path"]: header for header in matched.to_dict("records")}
    all_series = set(index.images["series_uid"])
    segments = []
    for file in files:
        header = header_of.get(file.path)
        file.modality = header["modality"] if header else "RTSTRUCT"
        if header is None:
            file.set_unused("its series also has a DICOM SEG, which is used instead")
        elif image := images.get(header["series_uid"]):
            for name in CASE_FIELDS:
                setattr(file, name, getattr(image, name))
            # A pattern of images with {channel} also matches a folder of masks.
            file.channel = ""
            segments += _segment_rows(file, header, root)
        elif header["series_uid"] in all_series:
            file.set_unused("the series that it belongs to isn't among the images")
        else:
            file.role, file.case = "mask", header["series_uid"]
            file.reason, file.detail = "no image", "a mask refers to this series, which isn't there"
    return segments


def _explain_others(rows: Iterable[FileRow], index: DicomIndex, root: Path) -> None:
    """Give a reason to files that are no usable images. Each lost image is an excluded case."""
    unused = {file.path: file for file in index.unused}
    lost = {file.path for file in lost_images(root, index)}
    for row in rows:
        file = unused.get(row.path, UnusedFile(row.path, "a DICOM image can't be a mask"))
        if row.path in lost:
            # An unused file's name mustn't stop a run, even if it isn't UTF-8.
            row.case = os.fsencode(row.path).decode(errors="replace")
            row.reason, row.detail = file.reason, file.detail
        else:
            row.set_unused(file.reason)


def _label_maps(
    images: Mapping[str, FileRow], segments: Sequence[FileRow], query: FolderQuery
) -> list[FileRow]:
    """Return the label maps that are named after a case's patient or folder, if it has no mask."""
    image_of = {row.case: row for row in images.values()}
    names: dict[str, list[str]] = defaultdict(list)
    for uid, row in images.items():
        names[row.case] += [uid, row.patient, *row.path.split("/")[:-1]]
    aliases = unique_aliases(names)
    segmented = {row.case for row in segments}
    only_case = next(iter(image_of)) if len(image_of) == 1 else ""
    rows = []
    for path in query.image_paths:
        case, rest = find_case(path, aliases) or (only_case, Path(path).name.partition(".")[0])
        if case and case not in segmented and looks_like_mask(query.root / path):
            values = {name: getattr(image_of[case], name) for name in CASE_FIELDS}
            rows.append(FileRow(path, "mask", structure=rest, **values))
    if len({row.case for row in rows}) == len(rows):
        for row in rows:
            row.structure = ""
    return rows


def lost_images(root: Path, index: DicomIndex) -> list[UnusedFile]:
    """Return the DICOM files that couldn't be used, and that someone may miss.

    Files in the folder of a series aren't among them: a damaged slice shows as a gap instead.
    """
    slices = index.images.loc[index.images["modality"].isin(STACK_MODALITIES), "path"]
    series_folders = {os.path.dirname(path) for path in slices}
    return [
        file
        for file in index.unused
        if _is_lost_image(root, file) and os.path.dirname(file.path) not in series_folders
    ]


def _is_lost_image(root: Path, file: UnusedFile) -> bool:
    """Return whether an unused file is missed: one named .dcm, or a damaged one of any name."""
    if file.path.lower().endswith(".dcm"):
        return file.reason not in _HARMLESS_REASONS
    path = root / file.path
    # Folders that can't be opened, and links to nothing, are "unreadable" too.
    may_be_image = os.path.isfile(path) and path.name.upper() != "DICOMDIR"
    return file.reason in DAMAGE_REASONS and may_be_image and not is_hidden(file.path)
