"""A table of files, as `quorum inspect` writes it and a user hands it back."""

import os
import typing

from quorum.cases.outlines import file_of
from quorum.cases.patterns import WILDCARDS
from quorum.core.errors import InputError, check_name
from quorum.folders.file_table import (
    COLUMNS,
    CONFLICTING_CLASS,
    NO_PATIENT,
    FileRow,
    FileTable,
    FolderQuery,
    Role,
    may_be_dicom,
)
from quorum.folders.files.formats import case_table
from quorum.spreadsheets.columns import with_standard_names
from quorum.spreadsheets.reading import Spreadsheet, tables_in

_CASE_COLUMNS = ("patient", "class", "part", "site")
_YES = ("yes", "true", "1")


def list_files(query: FolderQuery) -> FileTable | None:
    """Return the rows of the setting `files`, or of a CSV with the columns path and role.

    That setting may also name a table with a row per image.

    Raises:
        InputError: If a role is unknown, or the rows of a case contradict each other.
    """
    if not query.settings.files:
        file = next(filter(_lists_files, query.spreadsheets), None)
        return _list_roles(file, query) if file else None
    path = query.root / os.path.expanduser(query.settings.files)
    sheets = tables_in(path, query.encoding)
    if file := next(filter(_lists_files, sheets), None):
        return _list_roles(file, query)
    if table := case_table.list_chosen(sheets, query):
        return table
    raise InputError(
        f"{path}, which you gave as your data or in the setting `files`, is not a table of files",
        "a table that names one image in each row, in a column such as `image`; or one with the "
        "columns path and role, like the files.csv that `quorum inspect` writes",
        "give the folder that holds the table instead, as for a table of boxes; pass readers' "
        "ratings as --ratings; or correct the line `files:` in the quorum.yaml of your data folder",
    )


def _list_roles(file: Spreadsheet, query: FolderQuery) -> FileTable:
    table = with_standard_names(file.read(), query.settings.patient_column)
    other_columns = [name for name in table if name not in COLUMNS]
    cells = table.reindex(columns=[*COLUMNS, *other_columns], fill_value="").to_dict("records")
    rows = []
    for line, values in zip(table.index, cells, strict=True):
        role: Role = values["role"] or "unused"
        check_name(
            role,
            typing.get_args(Role),
            "role",
            f"correct the column `role`, which says what each file is, in line {line} of "
            f"{file.path}",
        )
        row = FileRow(values["path"].replace("\\", "/"), role, segment=values["segment"])
        for name in WILDCARDS:
            setattr(row, "category" if name == "class" else name, values[name])
        row.merge = values["merge"].lower() in _YES
        row.cells = {name: values[name] for name in other_columns}
        if role == "unused":
            row.reason = values["reason"] or f"{file.path.name} says so"
        elif not os.path.isfile(query.root / file_of(row.path)):
            row.reason, row.detail = "missing file", f"line {line} names {row.path}"
        elif values["reason"] in (NO_PATIENT, CONFLICTING_CLASS):
            # The other cells don't show these faults.
            row.reason = values["reason"]
            row.detail = f"line {line} says so; once that is settled, clear its cell `reason`"
        rows.append(row)

    used = table[table["role"].isin(["image", "mask"])].reindex(columns=COLUMNS, fill_value="")
    for name in _CASE_COLUMNS:
        counts = used[(used["case"] != "") & (used[name] != "")].groupby("case")[name].nunique()
        if (counts > 1).any():
            raise InputError(
                f"the rows of the case {counts.idxmax()} in {file.path} differ in their {name}",
                f"the same {name} in all rows of a case (an image and its masks)",
                f"write the same value into the column `{name}` of these rows or, if they are "
                "different cases, give them different names in the column `case`",
            )
    has_dicom = any(row.role != "unused" and may_be_dicom(row.path) for row in rows)
    return FileTable(rows, f"your table {file.name}", has_dicom=has_dicom, listed_in=[file.name])


def _lists_files(file: Spreadsheet) -> bool:
    return {"path", "role"} <= set(file.columns)
