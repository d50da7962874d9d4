"""DICOM files in any folders: series with their SEG or RTSTRUCT files, or a folder per class."""

import functools
import json
import re
from collections import Counter
from itertools import islice
from pathlib import Path
from typing import NamedTuple

import pandas as pd

from quorum.core.errors import InputError
from quorum.datasets.layouts import Case, folders_in, patient_of
from quorum.images.dicom_files import MASK_MODALITIES, STACK_MODALITIES, read_identity
from quorum.images.limits import BadFile
from quorum.samples.sample import MAX_READERS
from quorum.sources.local_files import read_index, walk

WORDS = "DICOM files: series (CT, MR, PT) with DICOM SEG or RTSTRUCT, or a folder per class"
# ASSUME: a structure counts if at least half of the annotated series have it (choice).
COMMON_SHARE = 0.5
EXPECTED = ("other modality", "same instance twice")  # unused files that aren't missed
NUM_TRIED, NUM_OF_SERIES = 20, 3  # files that show what a folder holds, or one of its folders


class Outline(NamedTuple):
    """One named structure of a SEG or RTSTRUCT."""

    series_uid: str
    path: str
    name: str  # in the file
    plain: str  # without the reader
    reader: str  # who drew it, if source.reader tells, otherwise the file
    about: str  # the file's description


def identify(path: Path):
    """Return the elements that identify a DICOM file, or None for any other file."""
    try:
        return read_identity(path)
    except BadFile:
        return None


def recognises(root: Path) -> bool:
    """Return whether the folder has a DICOM file among its first files."""
    names = (name for name in walk(root) if isinstance(name, str))
    return any(identify(root / name) is not None for name in islice(names, NUM_TRIED))


@functools.cache  # a folder takes minutes
def index_of(root: str) -> tuple:
    """Return the table `files` of a folder, and its unused files."""
    return read_index(Path(root))


def list_cases(root: Path, source: dict) -> list:
    """Return a case for every series and picture; series without masks or classes are dropped."""
    files, unused = index_of(str(root))
    images, masks = files[files["kind"] == "dicom"], files[files["kind"] == "mask"]
    refuse_one_patient(images, source, root)
    outlines = [one for row in find_series(masks, images).itertuples()
                for one in outlines_in(row, source.get("reader"), root)]  # fmt: skip
    drawn_on = {}
    for one in outlines:
        drawn_on.setdefault(one.series_uid, []).append(one)
    patterns = name_structures(outlines, source.get("structures"), root)
    number_of = number_readers(outlines, patterns, source.get("reader"))
    classes, cases = has_classes(root), []
    is_stack = images["modality"].isin(STACK_MODALITIES)
    for uid, own in images[is_stack].groupby("series_uid", sort=False):
        drawn = drawn_on.pop(uid, [])
        known = describe(own.iloc[0], source, classes) | {"files": (own["path"].tolist(),)}
        known |= {"structures": dict.fromkeys(patterns), "masks": place(drawn, patterns, number_of)}
        if known["masks"] and max(bit for *_, bit in known["masks"]) >= MAX_READERS:
            known["dropped"] = too_many(drawn)
        elif not known["masks"] and not classes:
            names = ", ".join(sorted({one.plain for one in drawn}))
            told = f"its outlines are called {names}, not {', '.join(patterns)}" if drawn else ""
            known["dropped"] = "no mask", told or "no SEG or RTSTRUCT outlines it"
        elif known["data_kind"] == "phantom" and (images["data_kind"] != "phantom").any():
            known["dropped"] = "phantom", "marked as a phantom, among patients"
        cases.append(Case(uid, images=(uid,), is_series=True, **known))
    for row in images[~is_stack].itertuples():
        known = describe(row, source, classes)
        if not classes:
            detail = f"{row.modality} pictures need a folder per class, or a CSV"
            known["dropped"] = "no class", detail
        name = str(Path(row.path).with_suffix(""))
        cases.append(Case(name, images=(str(root / row.path),), **known))
    lost = "no image", "a mask refers to this series, which isn't there"
    cases += [Case(uid, uid, (), dropped=lost) for uid in sorted(drawn_on)]
    # A lost slice shows as a gap in its series.
    places = {str(Path(path).parent) for path in images.loc[is_stack, "path"]}
    for path, *reason in unused:
        is_lost = path.lower().endswith(".dcm") and reason[0] not in EXPECTED
        if is_lost and str(Path(path).parent) not in places:
            cases.append(Case(path, path, (), dropped=tuple(reason)))
    return cases


def describe(row, source: dict, has_classes: bool) -> dict:
    """Return what a row of the table `files` says of its case."""
    pattern = source.get("patient")
    owner = row.patient_id if isinstance(row.patient_id, str) else row.study_uid
    category = Path(row.path).parts[0] if has_classes else None
    return {
        "patient": patient_of(row.path, pattern) if pattern else owner,
        "is_ct": row.modality == "CT",
        "data_kind": row.data_kind,
        "category": category,
        "labels": {"class": category} if has_classes else {},
    }


def refuse_one_patient(images: pd.DataFrame, source: dict, root: Path):
    """Raise an InputError if all examinations have the same PatientID, as after anonymisation."""
    ids, studies = images["patient_id"].dropna().unique(), images["study_uid"].nunique()
    if len(ids) == 1 and studies > 1 and source.get("patient") is None:
        raise InputError(
            f"all {studies} examinations in {root} have the PatientID {ids[0]}",
            "an id per patient, because patients are divided into folds",
            "set source.patient to a regular expression that finds the patient in the files' "
            "paths, such as '^[^/]+' for a folder per patient",
        )


def has_classes(root: Path) -> bool:
    """Return whether the folder has a folder per class: several patients in each, and no masks.

    Judged by the first files in each folder, which may hold a whole series. If all patients have
    the same id, examinations count instead.
    """
    folders = []
    for folder in folders_in(root):
        found, num_read = set(), Counter()
        for name in walk(folder):
            place = Path(str(name)).parent
            is_tried = num_read[place] < NUM_OF_SERIES and isinstance(name, str)
            if header := identify(folder / name) if is_tried else None:
                num_read[place] += 1
                if header.get("Modality") in MASK_MODALITIES:
                    return False
                found.add((header.get("PatientID"), header.get("StudyInstanceUID")))
            if len({patient for patient, _ in found}) > 1 or len(found) > NUM_OF_SERIES:
                break
        folders.append(found)
    which = int(len({patient for found in folders for patient, _ in found}) < 2)
    return len(folders) > 1 and all(len({one[which] for one in own}) > 1 for own in folders)


def find_series(masks: pd.DataFrame, images: pd.DataFrame) -> pd.DataFrame:
    """Return the masks to use, with the series that they outline.

    Anonymised masks may refer to UIDs that no longer exist: then the only series of their
    examination counts; their positions are compared when they are read. The same outlines often
    exist in both formats: SEG defines them voxel by voxel.
    """
    inside, known = images.groupby("study_uid")["series_uid"].unique(), set(images["series_uid"])
    only = {study: uids[0] for study, uids in inside.items() if len(uids) == 1}
    found = [
        uid if uid in known else only.get(study, uid)
        for uid, study in zip(masks["series_uid"], masks["study_uid"], strict=True)
    ]
    masks = masks.assign(series_uid=found)
    is_seg = masks["modality"] == "SEG"
    return masks[is_seg | ~masks["series_uid"].isin(masks.loc[is_seg, "series_uid"])]


def outlines_in(row, reader: str | None, root: Path) -> list:
    """Return the Outlines of a mask, a row of the table `files`, without those of nobody."""
    path, found = str(root / row.path), []
    for name in json.loads(row.structures):
        plain, who = name, path
        if reader is not None:
            # Several files may use the same name, and say in their description who drew it.
            own = re.search(reader, name)
            who = own or re.search(reader, str(row.description))
            if not who:
                continue
            plain, who = name.replace(own[0], "", 1) if own else name, who[0]
        if plain:
            found.append(Outline(row.series_uid, path, name, plain, who, str(row.description)))
    return found


def name_structures(outlines: list, patterns: dict | None, root: Path) -> dict:
    """Return the wanted structures: name to a regular expression, or None for exactly that name.

    By default, these are the names that at least half of the annotated series have in common.
    """
    pairs = dict.fromkeys((one.series_uid, one.plain) for one in outlines)
    series, found = {uid for uid, _ in pairs}, Counter(plain for _, plain in pairs)
    if patterns is None:
        common = [name for name, count in found.items() if count >= COMMON_SHARE * len(series)]
        patterns = dict.fromkeys(sorted(common))
    known = [name for name in patterns if any(is_called(one, name, patterns) for one in found)]
    if found and not known:
        names = ", ".join(name for name, _ in found.most_common(6))
        raise InputError(
            f"the masks of {len(series)} series in {root} have no structure in common: {names}",
            "a name that at least half of them have, or source.structures",
            "set source.structures to a regular expression per structure, such as "
            "{tumour: 'gtv|tumou?r'}",
        )
    return patterns


def is_called(plain: str, name: str, patterns: dict) -> bool:
    """Return whether a name in a file is that of a wanted structure."""
    pattern = patterns[name]
    return plain == name if pattern is None else re.search(pattern, plain, re.I) is not None


def number_readers(outlines: list, patterns: dict, reader: str | None = None) -> dict:
    """Return each reader's bit, the same in all cases, by structure."""
    if reader is None:
        called = {name: [one for one in outlines if is_called(one.plain, name, patterns)]
                  for name in patterns}  # fmt: skip
        return {name: number_files(own) for name, own in called.items()}
    readers = sorted({one.reader for one in outlines})
    if not 0 < len(readers) <= MAX_READERS:
        raise InputError(
            f"source.reader, {reader!r}, matches {len(readers)} readers {readers[:9]}",
            f"1 to {MAX_READERS}, named in the structures' names or the files' descriptions",
            "correct it, or omit it if every file is from one reader",
        )
    bits = {name: bit for bit, name in enumerate(readers)}
    return dict.fromkeys(patterns, bits)


def number_files(outlines: list) -> dict:
    """Return the bits of the files that outline a structure: each of a series is another reader's.

    A reader has the same bit in all series if their files have the same name or description.
    """
    files = {one.path: one for one in outlines}
    num_series = len({one.series_uid for one in outlines})
    for who in (lambda one: Path(one.path).name, lambda one: one.about):
        names = sorted({who(one) for one in files.values()})
        is_clear = len({(one.series_uid, who(one)) for one in files.values()}) == len(files)
        if is_clear and len(names) <= MAX_READERS and num_series < len(files) > len(names):
            return {path: names.index(who(one)) for path, one in files.items()}
    by_series = {}
    for path in sorted(files):
        by_series.setdefault(files[path].series_uid, []).append(path)
    return {path: bit for paths in by_series.values() for bit, path in enumerate(paths)}


def place(drawn: list, patterns: dict, number_of: dict) -> tuple:
    """Return a series' masks as in `Case`: (file, name in it, number of the structure, bit)."""
    return tuple(
        (one.path, one.name, number, number_of[name][one.reader])
        for number, name in enumerate(patterns)
        for one in drawn
        if is_called(one.plain, name, patterns)
    )


def too_many(drawn: list) -> tuple:
    """Return why a series with more readers than bits is dropped, and how to choose some."""
    names = [f"{one.about}: {one.name}" for one in drawn[:2]]
    return "too many readers", (
        f"{len(drawn)} outlines, such as {' and '.join(names)}; a sample has up to {MAX_READERS}: "
        "set source.reader to a regular expression that matches the readers to use"
    )
