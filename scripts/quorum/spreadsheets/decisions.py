"""The table in which a user says that a mask is right, or is to be left out."""

import csv
import io
import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Literal, NamedTuple, TypeAlias

import pandas as pd

from quorum.core.errors import InputError
from quorum.core.files import atomic_file, copy_permissions, read_text
from quorum.core.tables import csv_text
from quorum.names.spellings import spelling_key
from quorum.spreadsheets.reading import (
    ONLY_UNICODE,
    StatedEncoding,
    column_name,
    read_user_table,
    sniff_csv,
)

DECISIONS_FILE = "decisions.csv"

Verdict: TypeAlias = Literal["right", "leave out", "leave out case"]
"""`leave out` is for the row's reader, if it names one, and otherwise for its case."""

_COLUMNS = ("case", "reader", "decision", "note", "issue", "mask")
_REQUIRED = ("case", "decision")
_SUFFIXES = (".csv", ".tsv", ".xlsx")
_UNREAD_SUFFIXES = (".ods", ".xls", ".numbers", ".txt")
_MAX_MB = 256
_WORDS: dict[Verdict | None, tuple[str, ...]] = {
    "right": ("right", "ok", "accept", "accepted"),
    "leave out": ("leave out", "left out", "exclude", "excluded"),
    "leave out case": ("leave out case", "leave out the case", "exclude case"),
    None: ("", "-", "?", "open", "corrected"),
}
_VERDICTS = {spelling_key(word): verdict for verdict, words in _WORDS.items() for word in words}


class LabelDecision(NamedTuple):
    """A row of the table.

    Attributes:
        place: Its file and line, for messages.
        case: As it is spelled there, like `reader`.
        reader: Empty for all.
        verdict: None if nothing is decided.
        issue: Why the mask stood out when it was exported, if it did.
        mask: The digest of the labels as they were exported; empty in a row that the user added.
    """

    place: str
    case: str
    reader: str
    verdict: Verdict | None
    issue: str
    mask: str


def read_decisions(folder: Path, encoding: StatedEncoding = ONLY_UNICODE) -> list[LabelDecision]:
    """Return the rows of decisions.csv in a review folder, and of decisions.xlsx; none without.

    Raises:
        InputError: If such a table can't be read, or a decision is unclear.
    """
    paths = sorted(folder.glob("decisions.*", case_sensitive=False))
    for path in paths:
        if path.suffix.lower() in _UNREAD_SUFFIXES:
            raise InputError(
                f"{path} is in a format that Quorum doesn't read, so its decisions wouldn't count",
                f"{DECISIONS_FILE} or decisions.xlsx",
                "save it in one of these formats, and move this file away",
            )
    tables = (path for path in paths if path.suffix.lower() in _SUFFIXES)
    return [decision for path in tables for decision in _read(path, encoding)]


def add_rows(
    folder: Path, rows: Sequence[Mapping[str, str]], encoding: StatedEncoding = ONLY_UNICODE
) -> None:
    """Append rows to decisions.csv, in its own separator and order of columns, or start the file.

    A column that the user has deleted stays away. The file is saved in UTF-8.

    Raises:
        InputError: If the file can't be written.
    """
    path = folder / DECISIONS_FILE
    table = sniff_csv(path, encoding)
    if table and not rows:
        return
    columns = list(map(column_name, table.headers)) if table else _COLUMNS
    cells = pd.DataFrame([[row.get(name, "") for name in columns] for row in rows], columns=columns)
    text = csv_text(cells)
    if table:
        added = io.StringIO()
        _, *lines = csv.reader(io.StringIO(text))
        csv.writer(added, delimiter=table.delimiter, lineterminator="\n").writerows(lines)
        text = read_text(path, _MAX_MB, encoding.name).rstrip("\n") + "\n" + added.getvalue()
    with atomic_file(Path(os.path.realpath(path))) as temporary:
        # Excel only knows UTF-8 by its byte-order mark.
        temporary.write_text(text, encoding="utf-8-sig", errors="backslashreplace", newline="")
        copy_permissions(path, temporary)


def _read(path: Path, encoding: StatedEncoding) -> list[LabelDecision]:
    table = read_user_table(path, _REQUIRED, _COLUMNS, encoding)
    decisions = []
    for line, row in table.fillna("").reindex(columns=_COLUMNS, fill_value="").iterrows():
        place = f"{path}, line {line}"
        word = spelling_key(row["decision"])
        if word not in _VERDICTS:
            raise InputError(
                f"{place} has the unknown decision {row['decision']!r}",
                "`right`, `leave out`, `leave out case`, or an empty cell",
                "choose one of these, and write anything else into the column `note`",
            )
        if _VERDICTS[word] and not row["case"]:
            raise InputError(
                f"{place} has a decision, but no case",
                "a case's name in each row with a decision",
                "fill in the column `case`",
            )
        mask = row["mask"].lower()
        decisions.append(
            LabelDecision(place, row["case"], row["reader"], _VERDICTS[word], row["issue"], mask)
        )
    return [decision for decision in decisions if decision.case]
