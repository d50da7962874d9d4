"""Decide each case's patient, and add what a table next to the images says about it."""

import json
import re
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from itertools import zip_longest

import pandas as pd

from quorum.core.errors import check_name
from quorum.folders.facts import Fact
from quorum.folders.file_table import FileRow, FileTable, FolderQuery
from quorum.folders.files.grouping import RowsByCase
from quorum.folders.files.layouts.name_clues import are_patients
from quorum.folders.names import PART_NAME, find_patient, published_part
from quorum.folders.parsers.outlines import has_outlines
from quorum.folders.parsers.spreadsheets import column_name
from quorum.folders.settings import SETTINGS_FILE
from quorum.folders.tables.columns import (
    CATEGORY_COLUMNS,
    find_columns,
    repeats_like_an_id,
)
from quorum.folders.tables.side_tables import fill_from_tables

_VIEWS = (
    "l|r|left|right|od|os|slice|sl|z|frame|patch|tile|crop|aug|flip|rot|lesion|nodule"
    "|visit|ses|session|tp?|day|week|pre|post|baseline|follow-?up|ed|es"
)
# What the names of one patient's images share, and from how many patients on it counts.
# ASSUME: from six groups on, the 13 in 13_005 is a patient, and no year or batch (choice). To
# join too many only widens the intervals, while too few leak.
_MIN_PATIENTS_BY_PATTERN = {
    re.compile(r"((?<![a-z])(?:patient|person|subject|subj|sub|pat)[_-]?\d+)", re.I): 1,
    re.compile(rf"^(.*?\d)[_ -]?(?:{_VIEWS})[_ -]?\d*$", re.I): 2,
    re.compile(r"^((?:case|pt?|id)[_-]?\d+)(?:[_ -]|$)", re.I): 2,
    re.compile(r"^(?!site|cent|hosp|batch|class|grade)(.*\d)[_ -]\d+$", re.I): 6,
    # Roboflow names an image's augmented copies like this.
    re.compile(r"^(.+)\.rf\.[0-9a-f]{32}$"): 2,
}
# Each folder may number its files anew, so such a name is no patient's.
_SERIAL_NUMBER = re.compile(r"(?:image|img)?[_ -]?\(?\d{1,5}\)?", re.IGNORECASE)
# These folders have long numbers too, as train2017 and images_001 do.
_BATCH = re.compile(r"^(?:im(?:age|g)s|batch|subset|site|task|job)|^\D*20[012]\d$", re.IGNORECASE)

ASSUMED = "assumed: one patient per case"


def assign_patients(rows_by_case: RowsByCase, table: FileTable, query: FolderQuery) -> None:
    """Give all rows of a case its name, patient, class, part and site."""
    heads = {name: rows[0] for name, rows in rows_by_case.items()}
    for first, *others in rows_by_case.values():
        for row in others:
            first.patient = first.patient or row.patient
            first.category = first.category or row.category
            first.part = first.part or row.part
            first.site = first.site or row.site

    if pattern := query.settings.patient:
        for name, row in heads.items():
            row.patient = find_patient(row.path if row.modality else row.case or name, pattern)
        table.patient_origin = "your settings"
    has_patients = any(row.patient for row in heads.values())
    if (column := query.settings.patient_column) and not query.settings.files:
        known = {name for file in query.spreadsheets for name in file.columns}
        fix = (
            f"set `patient_column` in the file {SETTINGS_FILE} in your data folder to the header "
            "of the spreadsheet's column that identifies the patients"
        )
        check_name(column_name(column), known, "column", fix)
    cells = fill_from_tables(heads, table, query)
    if has_patients:
        table.patient_origin = table.patient_origin or "the wildcard or column patient"
    elif origin := table.patient_origin:
        for row in heads.values():
            # It may be a test patient's.
            if not (row.patient or row.reason):
                row.reason, row.detail = "not in the table", f"{origin} doesn't name its patient"
    else:
        table.patient_origin = ASSUMED
    for name, row in heads.items():
        is_serial = not row.case or (row.case != name and _SERIAL_NUMBER.fullmatch(row.case))
        row.patient = row.patient or (name if is_serial else row.case)

    has_own_patterns = table.patterns == query.settings
    is_annotated = table.has_boxes or any(has_outlines(row.path) for row in table.with_role("mask"))
    if table.patient_origin == ASSUMED and is_annotated and not table.patterns:
        _join_by_folders([row for row in heads.values() if row.role == "image"], table)
    if table.patient_origin == ASSUMED and not has_own_patterns:
        _join_by_names(heads.values(), table)
    if table.patient_origin == ASSUMED:
        table.table_facts += _offer_patient_column(cells, query)
    table.patients_in_several_parts = _separate_parts(heads.values())

    for name, (first, *others) in rows_by_case.items():
        first.case = name
        for row in others:
            row.case, row.patient, row.category = name, first.patient, first.category
            row.part, row.site = first.part, first.site


def patients_in_names(names: Collection[str]) -> dict[str, str]:
    """Return the patient of each name that seems to share one, as `case07_slice2` does."""
    groupings = []
    for pattern, min_patients in _MIN_PATIENTS_BY_PATTERN.items():
        patient_of = {name: match[1] for name in names if (match := pattern.search(name))}
        num_patients = len({patient_of.get(name, name) for name in names})
        if min_patients <= num_patients < len(names):
            groupings.append((num_patients, patient_of))
    _, patient_of = min(groupings, key=lambda grouping: grouping[0], default=(0, {}))
    return {name: patient for name, patient in patient_of.items() if name != patient}


def _join_by_folders(images: Sequence[FileRow], table: FileTable) -> None:
    """Take folders for patients by their names, as the layouts of masks do."""
    for level in zip_longest(*(row.path.split("/")[:-1] for row in images), fillvalue=""):
        names = set(level) - {""}
        if len(names) > 1 and are_patients(names) and not all(map(_BATCH.search, names)):
            for row, name in zip(images, level, strict=True):
                row.patient = name or row.patient
            table.patient_origin = f"the folders' names, such as {min(names)}"
            return
    folders = {PART_NAME.sub("{part}", row.path.rpartition("/")[0]) for row in images}
    if 1 < len(folders) < len(images):
        text = (
            f"the images are in {len(folders)} folders, but Quorum doesn't assume that each "
            "folder is one patient, so one patient's images may be in both training and test"
        )
        advice = (
            "if each folder is one patient, add a file pattern like `images: "
            f"'{{patient}}/{{case}}.png'` to {SETTINGS_FILE}"
        )
        table.table_facts.append(Fact("warning", text, advice))


def _join_by_names(heads: Collection[FileRow], table: FileTable) -> None:
    if patient_of := patients_in_names(dict.fromkeys(row.patient for row in heads)):
        for row in heads:
            row.patient = patient_of.get(row.patient, row.patient)
        name, patient = next(iter(patient_of.items()))
        table.patient_origin = f"the files' names: {patient} of {name}"


def _offer_patient_column(cells: list[dict[str, str]], query: FolderQuery) -> Iterator[Fact]:
    """Yield a warning for each column that may name the patients, given each case's cells."""
    sheet = pd.DataFrame(cells).fillna("")
    skipped = find_columns(sheet, CATEGORY_COLUMNS)
    skipped.append(column_name(query.settings.class_column or "class"))
    for name in sheet:
        if name not in skipped and repeats_like_an_id(sheet[name]):
            line = f"patient_column: {json.dumps(name, ensure_ascii=False)}"
            yield Fact(
                "warning",
                f"each case is treated as a different patient, but the column {name} repeats like "
                "an ID, so a patient may be in both training and test",
                f"if that column names the patients, add `{line}` to the file {SETTINGS_FILE} in "
                "your data folder",
            )


def _separate_parts(heads: Collection[FileRow]) -> list[str]:
    """Tell apart patients of one name in several published parts, and return these names."""
    pairs = {(row.patient, published_part(row.part)) for row in heads}
    num_parts = Counter(patient for patient, _ in pairs)
    for row in heads:
        if num_parts[row.patient] > 1:
            row.patient = f"{published_part(row.part)}_{row.patient}"
    return [patient for patient, count in num_parts.items() if count > 1]
