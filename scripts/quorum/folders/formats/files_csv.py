"""A table of files, as `quorum inspect` writes it and a user hands it back."""

import os
import typing

from quorum.core.errors import InputError, check_name
from quorum.folders.csv_files import CsvFile, find_csv_files, sniff_csv
from quorum.folders.file_table import (
    COLUMNS,
    FileRow,
    FileTable,
    FolderQuery,
    Role,
    may_be_dicom,
)
from quorum.folders.formats.case_table import parse_labels
from quorum.folders.outlines import file_of
from quorum.folders.patterns import WILDCARDS

_CASE_COLUMNS = ("patient", "class", "part", "site")
_YES = ("yes", "true", "1")


def list_files(query: FolderQuery) -> FileTable | None:
    """Return the rows of the setting `files`, or of a CSV with the columns path and role.

    Raises:
        InputError: If a role is unknown, or the rows of a case contradict each other.
    """
    file = _find_table(query)
    if file is None:
        return None
    table = file.read()
    labels = parse_labels(table.drop(columns=list(COLUMNS), errors="ignore"), file.delimiter)
    cells = table.reindex(columns=COLUMNS, fill_value="").to_dict("records")
    rows = []
    for line, values, own_labels in zip(table.index, cells, labels, strict=True):
        role: Role = values["role"] or "unused"
        check_name(role, typing.get_args(Role), "role", f"correct line {line} of {file.path}")
        row = FileRow(values["path"].replace("\\", "/"), role, segment=values["segment"])
        for name in WILDCARDS:
            setattr(row, "category" if name == "class" else name, values[name])
        row.merge = values["merge"].lower() in _YES
        row.labels = own_labels
        if role == "unused":
            row.reason = values["reason"] or f"{file.path.name} says so"
        elif not os.path.isfile(query.root / file_of(row.path)):
            row.reason, row.detail = "missing file", f"line {line} names {row.path}"
        rows.append(row)

    used = table[table["role"].isin(["image", "mask"])].reindex(columns=COLUMNS, fill_value="")
    for name in _CASE_COLUMNS:
        counts = used[(used["case"] != "") & (used[name] != "")].groupby("case")[name].nunique()
        if (counts > 1).any():
            raise InputError(
                f"the rows of the case {counts.idxmax()} in {file.path} differ in their {name}",
                f"one {name} for each case",
                "correct them, or give the cases different names",
            )
    has_dicom = any(row.role != "unused" and may_be_dicom(row.path) for row in rows)
    return FileTable(rows, f"your table {file.path.name}", has_dicom=has_dicom)


def _find_table(query: FolderQuery) -> CsvFile | None:
    if not query.settings.files:
        return next(filter(_lists_files, find_csv_files(query.root)), None)
    path = query.root / os.path.expanduser(query.settings.files)
    file = sniff_csv(path)
    if file is None or not _lists_files(file):
        raise InputError(
            f"{path} is not a table of files",
            "a CSV with the columns path and role, as `quorum inspect` writes it",
            "correct the setting `files`",
        )
    return file


def _lists_files(file: CsvFile) -> bool:
    return {"path", "role"} <= set(file.columns)
