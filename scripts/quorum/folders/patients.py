"""Decide whose each case is, and add what a table next to the images says about it."""

import re
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path

from quorum.folders.csv_files import (
    PART_COLUMNS,
    PATIENT_COLUMNS,
    find_column,
    find_csv_files,
)
from quorum.folders.file_table import FileRow, FileTable, FolderQuery
from quorum.folders.grouping import RowsByCase
from quorum.folders.names import find_patient, image_stem, published_part

# The fields of a row, and the columns that can fill them.
_COLUMNS = {
    "patient": PATIENT_COLUMNS,
    "part": PART_COLUMNS,
    "site": ("site",),
    "category": ("class",),
}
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
}
# Each folder may number its files anew, so such a name is no patient's.
_SERIAL_NUMBER = re.compile(r"(?:image|img)?[_ -]?\(?\d{1,5}\)?", re.IGNORECASE)

ASSUMED = "assumed: each case is another patient's"


def assign_patients(rows_by_case: RowsByCase, table: FileTable, query: FolderQuery) -> None:
    """Give all rows of a case its name, patient, class, part and site."""
    heads = {name: rows[0] for name, rows in rows_by_case.items()}
    for first, *others in rows_by_case.values():
        for row in others:
            first.patient = first.patient or row.patient
            first.category = first.category or row.category
            first.part = first.part or row.part
            first.site = first.site or row.site

    has_patients = any(row.patient for row in heads.values())
    origins = _fill_from_tables(heads, query.root, fills_patients=not has_patients)
    if pattern := query.settings.patient:
        for name, row in heads.items():
            row.patient = find_patient(row.path if row.modality else row.case or name, pattern)
        table.patient_origin = "your settings"
    elif has_patients:
        table.patient_origin = table.patient_origin or "the wildcard or column patient"
    elif origin := origins.get("patient"):
        table.patient_origin = origin
        for row in heads.values():
            # It may be a test patient's.
            if not (row.patient or row.reason):
                row.reason, row.detail = "not in the table", f"{origin} doesn't say whose it is"
    else:
        table.patient_origin = ASSUMED
    for name, row in heads.items():
        is_serial = not row.case or (row.case != name and _SERIAL_NUMBER.fullmatch(row.case))
        row.patient = row.patient or (name if is_serial else row.case)

    has_own_patterns = table.patterns and not table.is_guessed
    if table.patient_origin == ASSUMED and not has_own_patterns:
        _join_by_names(heads.values(), table)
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
        found = {name: match[1] for name in names if (match := pattern.search(name))}
        num_patients = len({found.get(name, name) for name in names})
        if min_patients <= num_patients < len(names):
            groupings.append((num_patients, found))
    _, found = min(groupings, key=lambda grouping: grouping[0], default=(0, {}))
    return {name: patient for name, patient in found.items() if name != patient}


def _join_by_names(heads: Collection[FileRow], table: FileTable) -> None:
    if patient_of := patients_in_names(dict.fromkeys(row.patient for row in heads)):
        for row in heads:
            row.patient = patient_of.get(row.patient, row.patient)
        name, patient = next(iter(patient_of.items()))
        table.patient_origin = f"the files' names: {patient} of {name}"


def _separate_parts(heads: Collection[FileRow]) -> list[str]:
    """Tell apart patients of one name in several published parts, and return these names."""
    pairs = {(row.patient, published_part(row.part)) for row in heads}
    num_parts = Counter(patient for patient, _ in pairs)
    for row in heads:
        if num_parts[row.patient] > 1:
            row.patient = f"{published_part(row.part)}_{row.patient}"
    return [patient for patient, count in num_parts.items() if count > 1]


def _fill_from_tables(
    heads: Mapping[str, FileRow], root: Path, *, fills_patients: bool
) -> dict[str, str]:
    """Fill empty fields from any CSV that names most cases. Return where each field came from."""
    origins = {}
    for file in find_csv_files(root):
        columns = {name: find_column(file.columns, patterns) for name, patterns in _COLUMNS.items()}
        if not any(columns.values()):
            continue
        table = file.read()
        keys = _case_keys(heads, by_patient=bool(columns["patient"]))
        cells = {name: table[name].map(_key) for name in table}
        key_column = max(cells, key=lambda name: _count_named(keys, set(cells[name]) - {""}))
        if 2 * _count_named(keys, set(cells[key_column]) - {""}) <= len(keys):
            continue
        for field, column in columns.items():
            if column in (None, key_column) or (field == "patient" and not fills_patients):
                continue
            grouped = table[column].groupby(cells[key_column])
            value_of = grouped.first()[grouped.nunique() == 1].to_dict()
            for row, row_keys in zip(heads.values(), keys, strict=True):
                value = next(
                    (value_of[key] for key in sorted(row_keys) if key and key in value_of), ""
                )
                setattr(row, field, getattr(row, field) or value)
            origins[field] = f"the column {column} of {file.path.name}"
    return origins


def _case_keys(heads: Mapping[str, FileRow], *, by_patient: bool) -> list[set[str]]:
    """Return what a table may call each case: its name, its file's if unique, or its patient."""
    files = [_key(row.path) for row in heads.values()]
    counts = Counter(files)
    return [
        {_key(name), file if counts[file] == 1 else "", _key(row.patient) if by_patient else ""}
        for (name, row), file in zip(heads.items(), files, strict=True)
    ]


def _count_named(keys: Sequence[set[str]], cells: set[str]) -> int:
    return sum(not cells.isdisjoint(case_keys) for case_keys in keys)


def _key(text: str) -> str:
    """Return a name without its folders, its extension, and what spellings differ in."""
    path = Path(text.replace("\\", "/"))
    words = re.findall(r"\d+|[^\W\d_]+", (image_stem(path) or path.name).casefold())
    return " ".join(word.lstrip("0") or "0" for word in words)
