"""Decide each case's patient. This is the only place that does.

A patient is *stated* by a wildcard, a table or DICOM's PatientID, or else found in the names of
folders and files. Patients are then joined wherever any other evidence says that they are one.
"""

import json
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import zip_longest
from typing import TypeAlias

import pandas as pd

from quorum.cases.settings import SETTINGS_FILE, FolderSettings, OpenQuestionError
from quorum.core.errors import check_name
from quorum.folders.file_table import NO_PATIENT, FileRow, FileTable, FolderQuery
from quorum.folders.files import patient_names
from quorum.folders.files.grouping import RowsByCase
from quorum.folders.tables.side_tables import fill_from_tables
from quorum.names.files import PART_NAME, find_patient, published_part
from quorum.names.patients import person_in_path
from quorum.names.spellings import is_serial_number, person_key, usual_spellings
from quorum.spreadsheets.cells import is_missing
from quorum.spreadsheets.columns import CATEGORY_COLUMNS, find_columns, repeats_like_an_id
from quorum.spreadsheets.reading import column_name

_Heads: TypeAlias = Mapping[str, FileRow]
"""The first row of each case, by the case's name."""

_ASSUMED = "assumed: one patient per case"
_SETTINGS = "your settings"
# ASSUME: an ID that more than ten stated patients share is a batch's or an anonymiser's (choice).
_MAX_JOINED_PATIENTS = 10
_PLACEHOLDER = re.compile(r"anon[a-z]*|patient|test|none|noid|removed|x+|0")
_BY_NAMES = "patients_from: names"


def assign_patients(rows_by_case: RowsByCase, table: FileTable, query: FolderQuery) -> None:
    """Give all rows of a case its name, patient, class, part and site.

    What remains open is added to the table's `questions`.
    """
    settings = query.settings
    heads = {name: rows[0] for name, rows in rows_by_case.items()}
    for first, *others in rows_by_case.values():
        for row in others:
            first.patient = first.patient or row.patient
            first.category = first.category or row.category
            first.part = first.part or row.part
            first.site = first.site or row.site

    _apply_settings(heads, table, query)
    cells = fill_from_tables(heads, table, query)
    if table.has_patient_column:
        _exclude_unnamed(heads.values(), table, settings)
    is_stated = any(row.patient for row in heads.values())
    for name, row in heads.items():
        is_serial = not row.case or (row.case != name and is_serial_number(row.case))
        row.patient = row.patient or (name if is_serial else row.case)

    if is_stated:
        table.patient_origin = table.patient_origin or "the wildcard or column patient"
    else:
        table.patient_origin = _ASSUMED
        if settings.patients_from != "cases":
            _find_in_names(heads.values(), table)
    _join_spellings(heads)
    # A public collection's IDs are curated, and its batches must agree on them.
    if not (_is_users_choice(settings) or query.trusts_patient_ids):
        _join_by_other_evidence(heads.values(), table)
    if not (is_stated or settings.patients_from):
        table.questions += _ask_about_columns(heads, cells, settings)
        if table.patient_origin == _ASSUMED:
            table.questions += _ask_about_folders(heads.values())
    _unify_sites(heads.values())

    for name, (first, *others) in rows_by_case.items():
        first.case = name
        for row in others:
            row.case, row.patient, row.category = name, first.patient, first.category
            row.part, row.site = first.part, first.site
    table.are_patients_stated = is_stated


def separate_parts(rows_by_case: RowsByCase, table: FileTable, settings: FolderSettings) -> None:
    """Decide who the patients are whose name occurs in several parts of the folder's own split.

    If they are different people, their names get the part in front. If they are the same,
    `issues.leaks` keeps each in only one part.
    """
    heads = [rows[0] for rows in rows_by_case.values() if rows[0].part]
    usable = [row for row in heads if row.role != "unused" and not row.reason]
    leaking = _in_several_parts(usable)
    namesakes = _in_several_parts(heads)
    if settings.names_in_parts == "same_patients":
        namesakes -= leaking
    elif leaking and not settings.names_in_parts and not _are_renumbered(usable, table):
        table.questions.append(_parts_question(usable, leaking, table))
    for rows in rows_by_case.values():
        if rows[0].part and rows[0].patient in namesakes:
            patient = f"{published_part(rows[0].part)}_{rows[0].patient}"
            for row in rows:
                row.patient = patient


def _is_users_choice(settings: FolderSettings) -> bool:
    is_by_setting = settings.patients_from not in (None, "names")
    return bool(settings.patient or settings.patient_column or is_by_setting)


def _apply_settings(heads: _Heads, table: FileTable, query: FolderQuery) -> None:
    settings = query.settings
    if settings.patient:
        for name, row in heads.items():
            text = row.path if row.modality else row.case or name
            row.patient = find_patient(text, settings.patient)
        table.patient_origin = _SETTINGS
    elif depth := settings.patient_folder:
        for row in heads.values():
            folders = row.path.split("/")[:-1]
            row.patient = folders[depth - 1] if depth <= len(folders) else ""
        table.patient_origin = _SETTINGS
    if settings.patient_column and not settings.files:
        known = {name for file in query.spreadsheets for name in file.columns}
        fix = (
            f"set `patient_column` in the file {SETTINGS_FILE} in your data folder to the header "
            "of the spreadsheet's column that identifies the patients"
        )
        check_name(column_name(settings.patient_column), known, "column", fix)


def _exclude_unnamed(
    heads: Collection[FileRow], table: FileTable, settings: FolderSettings
) -> None:
    """Exclude the cases for which a table of patients has no name: each may be a test patient's."""
    unnamed = [row for row in heads if is_missing(row.patient)]
    for row in unnamed:
        row.patient = ""
        if len(unnamed) < len(heads) and not (row.reason or settings.patients_from):
            row.reason = NO_PATIENT
            row.detail = (
                f"{table.patient_origin} doesn't name its patient; if each such case is another "
                f"patient's, add `patients_from: cases` to {SETTINGS_FILE}"
            )


def _folder_levels(heads: Collection[FileRow]) -> Iterator[tuple[int, Sequence[str]]]:
    """Yield each depth with the cases' folders there, unless these are known to be no patients."""
    levels = zip_longest(*(row.path.split("/")[:-1] for row in heads), fillvalue="")
    for depth, level in enumerate(levels, start=1):
        meanings = (
            [getattr(row, field) for row in heads]
            for field in ("site", "part", "reader", "channel")
        )
        has_other_meaning = any(_correspond(level, values) for values in meanings)
        classes = [row.category for row in heads]
        # Patients may each have a class of their own, but aren't named after it.
        are_classes = _correspond(level, classes) and (
            list(map(person_key, level)) == list(map(person_key, classes))
            or not patient_names.are_patient_folders(set(level))
        )
        if not (has_other_meaning or are_classes):
            yield depth, level


def _correspond(first: Sequence[str], second: Sequence[str]) -> bool:
    """Return whether two lists divide the cases into the same groups."""
    return len(set(first)) == len(set(second)) == len(set(zip(first, second, strict=True)))


def _find_in_names(heads: Collection[FileRow], table: FileTable) -> None:
    for _, level in _folder_levels(heads):
        folders = set(level) - {""}
        if patient_names.are_patient_folders(folders):
            if len(set(level)) < len(level):
                for row, folder in zip(heads, level, strict=True):
                    row.patient = folder or row.patient
                table.patient_origin = f"the folders' names, such as {min(folders)}"
                return
            break
    names = dict.fromkeys(row.patient for row in heads)
    if patient_of := patient_names.patients_in_names(names):
        for row in heads:
            row.patient = patient_of.get(row.patient, row.patient)
        name, patient = next(iter(patient_of.items()))
        table.patient_origin = f"the files' names: {patient} of {name}"


def _join_spellings(heads: _Heads) -> None:
    # The files 1.png and 01.png only count images.
    named = [
        row for name, row in heads.items() if not (row.patient == name and is_serial_number(name))
    ]
    usual = usual_spellings((row.patient for row in named), person_key)
    for row in named:
        row.patient = usual[row.patient]


def _join_by_other_evidence(heads: Collection[FileRow], table: FileTable) -> None:
    # By the kind of evidence and the ID that it gives, the patients so far.
    owners: dict[str, dict[str, set[str]]] = defaultdict(lambda: defaultdict(set))
    for row in heads:
        ids = {"their paths": person_in_path(row.path), **row.patient_ids}
        if table.patient_origin != _ASSUMED:
            ids["their names without the side or visit"] = patient_names.without_view(row.patient)
        for evidence, text in ids.items():
            if text and not is_missing(text) and not _PLACEHOLDER.fullmatch(person_key(text)):
                owners[evidence][person_key(text)].add(row.patient)
    if all(len(group) == 1 for by_id in owners.values() for group in by_id.values()):
        return
    # Importing this takes longer than listing a small folder.
    from scipy.cluster.hierarchy import DisjointSet

    patients = DisjointSet(row.patient for row in heads)
    for evidence, by_id in owners.items():
        groups = [sorted(group) for group in by_id.values() if len(group) <= _MAX_JOINED_PATIENTS]
        if len(by_id) > 1 and sum(patients.merge(a, b) for a, *rest in groups for b in rest):
            table.patient_origin += f"; some are joined by {evidence}"
    name_of = {
        name: first for group in patients.subsets() for first in [min(group)] for name in group
    }
    for row in heads:
        row.patient = name_of[row.patient]


def _unify_sites(heads: Collection[FileRow]) -> None:
    usual = usual_spellings(row.site for row in heads)
    for row in heads:
        row.site = usual[row.site]


def _joins_patients(heads: Collection[FileRow], values: Collection[str]) -> bool:
    pairs = {(value, row.patient) for value, row in zip(values, heads, strict=True) if value}
    return len(pairs) > len({value for value, _ in pairs})


def _ask_about_columns(
    heads: _Heads, cells: Mapping[str, Mapping[str, str]], settings: FolderSettings
) -> Iterator[OpenQuestionError]:
    """Yield a question if columns may name the patients, given each case's cells."""
    sheet = pd.DataFrame(list(cells.values())).fillna("")
    skipped = find_columns(sheet, CATEGORY_COLUMNS)
    skipped.append(column_name(settings.class_column or "class"))
    rows = [heads[name] for name in cells]
    candidates = [
        name
        for name in sheet
        if name not in skipped
        and repeats_like_an_id(sheet[name])
        and _joins_patients(rows, sheet[name].tolist())
    ]
    if candidates:
        yield OpenQuestionError(
            f"it is unclear which images are from the same patient: the column {candidates[0]} "
            "repeats like a patient's ID",
            "to be told whether that column names the patients (patient_column) or not "
            "(patients_from), so that no patient is both trained on and scored",
            *(f"patient_column: {json.dumps(name, ensure_ascii=False)}" for name in candidates),
            _BY_NAMES,
        )


def _ask_about_folders(heads: Collection[FileRow]) -> Iterator[OpenQuestionError]:
    """Yield a question if the cases are in many folders that nothing explains."""
    for depth, level in _folder_levels(heads):
        folders = {PART_NAME.sub("", name) for name in level} - {""}
        are_many = len(folders) >= patient_names.MIN_UNNAMED_PATIENTS
        if are_many and _joins_patients(heads, level) and not patient_names.are_batches(folders):
            yield OpenQuestionError(
                f"it is unclear which images are from the same patient: they are in {len(folders)} "
                f"folders, such as {max(level)}",
                "to be told whether each of these folders is one patient's, or whether only the "
                "files' names count, so that no patient is both trained on and scored",
                f"patients_from: folder {depth}",
                _BY_NAMES,
            )
            return


def _in_several_parts(heads: Collection[FileRow]) -> set[str]:
    pairs = {(row.patient, published_part(row.part)) for row in heads}
    num_parts = Counter(patient for patient, _ in pairs)
    return {patient for patient, count in num_parts.items() if count > 1}


def _are_renumbered(heads: Collection[FileRow], table: FileTable) -> bool:
    """Return whether each part numbers its files anew, in names that mention no patient.

    Dividing one collection never puts the same file name into two parts.
    """
    if table.are_patients_stated or any(person_in_path(row.path) for row in heads):
        return False
    names = defaultdict(set)
    for row in heads:
        names[published_part(row.part)].add(person_key(row.path.rpartition("/")[2]))
    smallest, *others = sorted(names.values(), key=len)
    return 2 * len(smallest & set().union(*others)) > len(smallest)


def _parts_question(
    heads: Collection[FileRow], leaking: set[str], table: FileTable
) -> OpenQuestionError:
    example = min(leaking)
    parts = sorted({published_part(row.part) for row in heads if row.patient == example})
    return OpenQuestionError(
        f"the folder's own split has {len(leaking)} patients in several parts, "
        f"{' and '.join(parts)}" + ("" if table.has_dicom else f", such as {example}"),
        "each patient in only one part, or to be told who they are: the same patients, who are "
        "then left out of training, or different ones who only have the same names",
        "names_in_parts: same_patients",
        "names_in_parts: different_patients",
    )
