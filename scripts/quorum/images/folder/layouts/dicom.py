"""DICOM files in any folders: series with their SEG or RTSTRUCT files, or a folder per class."""

import functools
import json
import os
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import islice
from pathlib import Path
from typing import NamedTuple, Protocol

import pandas as pd
from pydicom.dataset import Dataset

from quorum.core.data_kinds import DataKind, label_of
from quorum.core.errors import Dropped, DropReason
from quorum.core.logs import LOG
from quorum.images.dicom.files import MASK_MODALITIES, STACK_MODALITIES, read_identity
from quorum.images.dicom_masks.reading import Segment, list_segments
from quorum.images.folder.cases import Case, FolderQuery, MaskSource
from quorum.images.folder.label_files import looks_like_mask
from quorum.images.folder.names import (
    find_patient,
    image_files,
    image_suffix,
    is_hidden,
    split_reader,
    visible_folders,
)
from quorum.images.folder.pairing import KeyIndex, case_keys, mask_sources, pair_mask
from quorum.images.folder.settings import open_question
from quorum.images.folder.subfolders import published_part
from quorum.images.limits import BadFile
from quorum.images.local_files import DAMAGE_REASONS, UnusedFile, read_index, walk_files

DESCRIPTION = "DICOM files: series with SEG, RTSTRUCT or label maps, or a folder per class"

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


class _FileRow(Protocol):
    """The columns of the table `files` that make a case."""

    path: str
    patient_id: object
    """A text, or pandas' missing value."""
    study_uid: str
    modality: str
    data_kind: DataKind


class _Examination(NamedTuple):
    patient_id: str | None
    study_uid: str | None


def recognises(root: Path) -> bool:
    """Return whether one of the folder's first files is DICOM."""
    first_files = islice(
        (name for name in walk_files(root) if not image_suffix(Path(name))), _NUM_FILES_TRIED
    )
    return any(_identify(root / name) is not None for name in first_files)


def list_cases(query: FolderQuery) -> list[Case]:
    """Return a case for every series and single picture. Without a mask or a class, it is dropped.

    Raises:
        InputError: If patients can't be told apart.
    """
    index = index_folder(query.root)
    if query.settings.patient is None and not query.trusts_patient_ids:
        _require_several_patient_ids(index.images, query.root)

    masks = _match_masks_to_series(index.masks, index.images)
    segments = segments_by_series(masks, query.root)

    is_by_class = has_classes(query.root)
    has_patients = bool((index.images["data_kind"] == "scan").any())
    is_slice = index.images["modality"].isin(STACK_MODALITIES)
    cases = []
    for series_uid, files in index.images[is_slice].groupby("series_uid", sort=False):
        case = replace(
            _case_of_file(series_uid, files.iloc[0], query, is_by_class=is_by_class),
            images=(series_uid,),
            series_files=(tuple(files["path"]),),
            masks=tuple(segments.pop(series_uid, [])),
        )
        cases.append(case)

    for _, file in index.images[~is_slice].iterrows():
        cases.append(_case_of_2d_image(file, query, is_by_class=is_by_class))
    cases = [
        replace(case, dropped=_why_dropped(case, has_patients=has_patients))
        for case in _with_mask_files(cases, query.root)
    ]
    no_series = DropReason("no image", "a mask refers to this series, which isn't there")
    # The loop over the series has popped their segments, so those that are left have no images.
    cases += [Case(uid, uid, dropped=no_series) for uid in sorted(segments)]
    cases += unreadable_cases(query.root, index.unused, index.images.loc[is_slice, "path"])
    return cases


def segments_by_series(masks: pd.DataFrame, root: Path) -> dict[str, list[MaskSource]]:
    """Return the segments in SEG and RTSTRUCT files (rows of the table `files`), by series."""
    sources: dict[str, list[MaskSource]] = {}
    for file in masks.itertuples():
        path = root / file.path
        try:
            segments = list_segments(path)
        except Dropped:
            # Reading these masks fails in the same way, which excludes the case with the reason.
            segments = [Segment(0, name) for name in json.loads(file.structures)]
        name_counts = Counter(segment.name for segment in segments)
        for number, name, description in segments:
            # Converters write a kind of tissue as the label, and the ROI's name as the description.
            is_described = name_counts[name] > 1 and split_reader(description)
            source = MaskSource(
                str(path),
                structure=description if is_described else name or f"segment {number}",
                values=(number,),
                coding=file.modality,
            )
            sources.setdefault(file.series_uid, []).append(source)
    return sources


# Cached, because a folder takes minutes.
@functools.cache
def index_folder(root: Path) -> DicomIndex:
    """Read the headers of all files below a folder."""
    files, unused = read_index(root)
    return DicomIndex(files[files["kind"] == "dicom"], files[files["kind"] == "mask"], unused)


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
        raise open_question(
            f"all {num_studies} examinations in {root} have the PatientID {patient_ids[0]}",
            "an id per patient, or a pattern that finds it in the paths, such as the first folder",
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
    if num_skipped := (series_has_seg & ~is_seg).sum():
        LOG.warning("warning: %d RTSTRUCT files are skipped: their series has a SEG", num_skipped)
    return masks[is_seg | ~series_has_seg]


def _case_of_file(name: str, file: _FileRow, query: FolderQuery, *, is_by_class: bool) -> Case:
    """Return a case with the patient, class and kind of one of its files, but no images yet.

    If the root `is_by_class`, the file's first folder but for `train` or `test` is its class.
    """
    if query.settings.patient:
        patient = find_patient(file.path, query.settings.patient)
    elif isinstance(file.patient_id, str):
        patient = file.patient_id
    else:
        patient = file.study_uid
    folders = Path(file.path).parent.parts
    classes = (name for name in folders if is_by_class and not published_part(name))
    category = next(classes, None)
    return Case(
        name=name,
        patient=patient,
        channel_names=(file.modality,),
        category=category,
        published_part=published_part(folders[0]) if folders else None,
        labels={"class": category} if category else {},
        data_kind=file.data_kind,
    )


def _with_mask_files(cases: Sequence[Case], root: Path) -> list[Case]:
    """Give cases without DICOM masks the label maps that are named after them, or their folder."""
    name_of = case_keys(cases)
    without_masks = {case.name for case in cases if not case.masks}
    index = KeyIndex(name_of)
    paired = []
    for path in image_files(root):
        mask = pair_mask(path, path.parent.relative_to(root).parts, index)
        if name_of.get(mask.key) in without_masks and looks_like_mask(path):
            paired.append(mask._replace(key=name_of[mask.key]))
    sources = mask_sources(paired)
    return [replace(case, masks=case.masks or sources.get(case.name, ())) for case in cases]


def _why_dropped(case: Case, *, has_patients: bool) -> DropReason | None:
    """Return why a series can't be used, or None. Simulated ones can't among real patients."""
    if not case.masks and not case.category:
        if case.is_series:
            return DropReason("no mask", "no SEG, RTSTRUCT or mask file segments it")
        return DropReason("no class", "a picture needs a mask, a folder per class, or a CSV")
    if label_of(case.data_kind).is_simulated and has_patients:
        return DropReason(case.data_kind, f"marked as a {case.data_kind}, among patients")
    return None


def _case_of_2d_image(file: _FileRow, query: FolderQuery, *, is_by_class: bool) -> Case:
    """Return the case of a DICOM file that is an image by itself, such as an X-ray."""
    name = str(Path(file.path).with_suffix(""))
    case = _case_of_file(name, file, query, is_by_class=is_by_class)
    return replace(case, images=(str(query.root / file.path),))


def unreadable_cases(
    root: Path, unused: Sequence[UnusedFile], slice_paths: pd.Series
) -> list[Case]:
    """Return a dropped case for each DICOM file that couldn't be used.

    Files in the same folder as any of the `slice_paths` are left out: a damaged slice shows as a
    gap in its series instead.
    """
    series_folders = {Path(path).parent for path in slice_paths}
    cases = []
    for file in unused:
        if _is_lost_image(root, file) and Path(file.path).parent not in series_folders:
            # An unused file's name mustn't stop a run, even if it isn't UTF-8.
            name = os.fsencode(file.path).decode(errors="replace")
            cases.append(Case(name, name, dropped=DropReason(file.reason, file.detail)))
    return cases


def _is_lost_image(root: Path, file: UnusedFile) -> bool:
    """Return whether an unused file is missed: one named .dcm, or a damaged one of any name."""
    if file.path.lower().endswith(".dcm"):
        return file.reason not in _HARMLESS_REASONS
    path = root / file.path
    # Folders that can't be opened, and links to nothing, are "unreadable" too.
    may_be_image = os.path.isfile(path) and path.name.upper() != "DICOMDIR"
    return file.reason in DAMAGE_REASONS and may_be_image and not is_hidden(file.path)
