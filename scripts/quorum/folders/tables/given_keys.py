"""Find the column that names the cases, in a table that a user has passed with a flag."""

import pandas as pd

from quorum.folders.tables.identifiers import Cases, Key, matching_keys
from quorum.spreadsheets.columns import (
    IMAGE_COLUMNS,
    KEY_COLUMNS,
    PERSON_COLUMNS,
    SUBJECT_COLUMNS,
    find_column,
)

_CASE_COLUMNS = ("case", *IMAGE_COLUMNS)
_PATIENT_COLUMNS = (*PERSON_COLUMNS, *SUBJECT_COLUMNS)


def given_keys(cases: Cases, table: pd.DataFrame) -> list[Key]:
    """Return the surest ways in which whole cells name the cases.

    Numbers name what their header says: under `patient`, 5 isn't the image 5. Under any other
    header they count last, and only if most of them match.
    """
    has_patients = any(row.patient for row in cases.values())

    def is_possible(key: Key) -> bool:
        if key.has_letters or not _has_header(key, _PATIENT_COLUMNS):
            return True
        # Where nothing names the patients, each image is one, unless the table has fewer.
        return key.names.source == "patient" if has_patients else len(key.lines) == len(cases)

    def is_as_headed(key: Key) -> bool:
        if _has_header(key, _CASE_COLUMNS):
            return key.has_letters or key.names.source in ("case", "file name")
        return _has_header(key, _PATIENT_COLUMNS)

    def matches_most(key: Key) -> bool:
        return 2 * len(set(key.lines.values())) > min(len(table), len(cases))

    keys = list(filter(is_possible, matching_keys(cases, table, tries_pieces=False)))
    names = (key for key in keys if key.has_letters)
    return (
        list(filter(is_as_headed, keys))
        or [key for key in names if _has_header(key, KEY_COLUMNS) or matches_most(key)]
        or list(filter(matches_most, keys))
    )


def _has_header(key: Key, patterns: tuple[str, ...]) -> bool:
    return find_column([key.cells.source], patterns) is not None
