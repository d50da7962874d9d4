"""Decide whose each case is: by a table next to the images, or by the files' names."""

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from quorum.core.errors import DropReason
from quorum.core.logs import LOG
from quorum.images.folder.cases import Case
from quorum.images.folder.csv_files import (
    PART_COLUMNS,
    PATIENT_COLUMNS,
    find_column,
    find_csv_files,
)
from quorum.images.folder.names import comparable, image_stem, pairing_key
from quorum.images.folder.subfolders import published_part

_VIEWS = (
    "l|r|left|right|od|os|slice|sl|z|frame|patch|tile|crop|aug|flip|rot|lesion|nodule"
    "|visit|ses|session|tp?|day|week|pre|post|baseline|follow-?up|ed|es"
)
# What the names of one patient's images share, and from how many patients on it counts.
# ASSUME: from six groups on, the 13 in 13_005 is a patient, and no year or batch (choice). To
# join too many only widens the intervals, while too few leak.
_MIN_PATIENTS_BY_PATTERN = {
    r"((?<![a-z])(?:patient|person|subject|subj|sub|pat)[_-]?\d+)": 1,
    rf"^(.*?\d)[_ -]?(?:{_VIEWS})[_ -]?\d*$": 2,
    r"^((?:case|pt?|id)[_-]?\d+)(?:[_ -]|$)": 2,
    r"^(?!site|cent|hosp|batch|class|grade)(.*\d)[_ -]\d+$": 6,
}


def patients_from_names(cases: Sequence[Case]) -> tuple[list[Case], str]:
    """Return the cases with the patient that their names share, and the evidence."""
    names = dict.fromkeys(case.patient for case in cases)
    groupings = []
    for pattern, min_patients in _MIN_PATIENTS_BY_PATTERN.items():
        found = {name: match[1] for name in names if (match := re.search(pattern, name, re.I))}
        patient_of = {name: found.get(name, name) for name in names}
        if min_patients <= len(set(patient_of.values())) < len(names):
            groupings.append(patient_of)
    if groupings:
        patient_of = min(groupings, key=lambda grouping: len(set(grouping.values())))
        example = next(name for name in names if patient_of[name] != name)
        renamed = [replace(case, patient=patient_of[case.patient]) for case in cases]
        return within_parts(renamed), f"the files' names: {patient_of[example]} of {example}"
    if len(names) < len(cases):
        return list(cases), "the names of folders and files"
    return list(cases), "assumed: each name is another patient's"


def patients_from_table(cases: Sequence[Case], root: Path) -> tuple[list[Case], str] | None:
    """Return the cases with the patients of a CSV that names them, and the evidence; or None.

    A case that it lacks is dropped, since it may be a test patient's.
    """
    patients, origin = _look_up(cases, root, PATIENT_COLUMNS)
    if not patients:
        return None
    unknown = DropReason("not in the table", f"{origin} doesn't say whose it is")
    named = [
        replace(case, patient=patient)
        if patient
        else replace(case, dropped=case.dropped or unknown)
        for case, patient in zip(cases, patients, strict=True)
    ]
    return within_parts(named), origin


def parts_from_table(cases: Sequence[Case], root: Path) -> list[Case]:
    """Return the cases with the test set of a CSV that names them, if there is one."""
    parts, _ = _look_up(cases, root, PART_COLUMNS)
    return [
        replace(case, published_part=published_part(part) or case.published_part)
        for case, part in zip(cases, parts or [""] * len(cases), strict=True)
    ]


def within_parts(cases: Sequence[Case]) -> list[Case]:
    """Tell apart patients of one name in several published parts, which stay as they are."""
    num_parts = Counter(
        patient for patient, _ in {(one.patient, one.published_part) for one in cases}
    )
    if shared := sorted(patient for patient, count in num_parts.items() if count > 1):
        message = "warning: %d patients' names are in several published parts, such as %s"
        LOG.warning(message, len(shared), shared[0])
    return [
        replace(one, patient=f"{one.published_part}_{one.patient}")
        if num_parts[one.patient] > 1
        else one
        for one in cases
    ]


def _look_up(cases: Sequence[Case], root: Path, patterns: Sequence[str]) -> tuple[list[str], str]:
    """Return each case's cell in a column of any CSV, and where that is. Both are empty for none.

    Another column must name most of the cases, or their files.
    """
    for file in find_csv_files(root):
        column = find_column(file.columns, patterns)
        if column is None:
            continue
        table = file.read()
        keys_by_case = [[_key(name) for name in (case.name, *case.images)] for case in cases]
        if {_key(case.patient) for case in cases} <= set(table[column].map(_key)):
            continue  # The cases are named after their patients already.
        for other in table.columns.drop(column):
            cells = table[column].groupby(table[other].map(_key))
            cell_of = cells.first()[cells.nunique() == 1].to_dict()
            found = [next(filter(None, map(cell_of.get, keys)), "") for keys in keys_by_case]
            if 2 * sum(map(bool, found)) > len(cases):
                return found, f"the column {column} of {file.path.name}"
    return [], ""


def _key(text: str) -> str:
    path = Path(text.replace("\\", "/"))
    return comparable(pairing_key(image_stem(path) or path.name))
