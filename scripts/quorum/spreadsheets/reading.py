"""Read users' tables: CSV and TSV files, and Excel's workbooks."""

import contextlib
import csv
import functools
import io
import os
import re
import warnings
import zipfile
from collections.abc import Iterable, Sequence, Sized
from dataclasses import dataclass, field
from itertools import islice
from pathlib import Path
from typing import NamedTuple, Self, TypeAlias

import pandas as pd

from quorum.core.errors import InputError, reading
from quorum.core.files import EncodingError, read_head, read_text
from quorum.core.logs import LOG
from quorum.core.tables import unquote_formula
from quorum.core.walking import is_hidden

# Spreadsheets write semicolons where the comma is the decimal point.
_DELIMITERS = ",;\t|"
# Such a line tells Excel the delimiter.
_DELIMITER_LINE = re.compile(r'"?sep=(.)"?\n')
_SNIFFED_BYTES = 1 << 18
_SNIFFED_ROWS = 30
_MAX_MB = 256
# As in Excel. The module csv limits the length of a cell.
_MAX_COLUMNS = 16_384
_MAX_CELLS = 20_000_000
# Lines count from 1, and the first is the header.
_LINE_OF_FIRST_ROW = 2
_MAX_TITLE_ROWS = 10
# Spaces of all widths, and what fixed-width exports and pasted text leave around a cell.
_PADDING = " \t\r\n\0\xa0\u2002\u2003\u2009\u200b\u202f\u3000\ufeff"
_USUAL_ENCODINGS = "(Excel writes cp1252 in Western languages, gbk in Chinese, cp932 in Japanese)"


class StatedEncoding(NamedTuple):
    """The encoding that a user has stated for files that aren't in Unicode, and how to state it."""

    name: str | None = None
    remedy: str = ""

    @classmethod
    def of_folder(cls, name: str | None) -> Self:
        """Return the setting `encoding` of a quorum.yaml."""
        line = "add a line such as `encoding: cp1252` to quorum.yaml in the data folder"
        return cls(name, f"{line} {_USUAL_ENCODINGS}")

    @classmethod
    def of_flag(cls, name: str | None) -> Self:
        """Return the flag `--encoding` of a command."""
        return cls(name, f"add a flag such as `--encoding cp1252` {_USUAL_ENCODINGS}")


ONLY_UNICODE = StatedEncoding()
"""For tables whose encoding can't be stated."""


@dataclass(frozen=True)
class CsvFile:
    """A CSV file, and how to read it."""

    path: Path
    encoding: StatedEncoding
    delimiter: str
    num_skipped_lines: int
    headers: tuple[str, ...]
    """The columns' names as the user wrote them."""

    @property
    def columns(self) -> tuple[str, ...]:
        """The `column_name` of each header."""
        return tuple(map(column_name, self.headers))

    @property
    def name(self) -> str:
        """What messages call it."""
        return self.path.name

    def read(self) -> pd.DataFrame:
        """Return its cells as text, indexed by the number of each row's line in the file.

        Raises:
            InputError: If it is damaged, too large, or in an encoding that the user hasn't stated.
        """
        errors = (OSError, ValueError, csv.Error, pd.errors.ParserWarning)
        with (
            reading(
                self.path,
                "a CSV file with one row of different column names, and no row with more cells "
                "than that",
                "open the file in a spreadsheet program, correct it, and save it as CSV (UTF-8)",
                errors,
            ),
            # pandas only warns as it drops the cells that have no column.
            warnings.catch_warnings(action="error", category=pd.errors.ParserWarning),
        ):
            text = self._read_text()
            _check_size(
                csv.reader(io.StringIO(text), delimiter=self.delimiter, skipinitialspace=True)
            )
            table = pd.read_csv(
                io.StringIO(text),
                sep=self.delimiter,
                skiprows=self.num_skipped_lines,
                skip_blank_lines=False,  # They count as lines.
                index_col=False,
                dtype=str,
                keep_default_na=False,  # Words such as None and NA are text.
                skipinitialspace=True,
            )
            first_line = self.num_skipped_lines + _LINE_OF_FIRST_ROW
            table.index = pd.RangeIndex(first_line, first_line + len(table))
            table = _tidy(table)
        if self.delimiter == ";":
            return table.replace(r"^(-?\d+),(\d+)$", r"\1.\2", regex=True)
        return table

    def _read_text(self) -> str:
        try:
            return read_text(self.path, _MAX_MB, self.encoding.name)
        except EncodingError as error:
            raise InputError(
                f"{self.path} can't be read, because its {error}",
                "a table in UTF-8, since a guess of its encoding could garble names",
                ", or ".join(filter(None, ["save it as 'CSV UTF-8'", self.encoding.remedy])),
            ) from error


@dataclass(frozen=True)
class Worksheet:
    """A sheet of an Excel workbook, with the interface of `CsvFile`."""

    path: Path
    name: str
    headers: tuple[str, ...]
    _cells: pd.DataFrame = field(compare=False)

    @property
    def columns(self) -> tuple[str, ...]:
        """The `column_name` of each header."""
        return tuple(map(column_name, self.headers))

    def read(self) -> pd.DataFrame:
        """Return its cells as text, indexed by the rows' numbers.

        Raises:
            InputError: If two columns have the same name.
        """
        with reading(
            self.path,
            "a sheet whose first row has a different name for each column",
            "open the workbook, and rename or delete the columns whose names repeat",
        ):
            return _tidy(self._cells)


Spreadsheet: TypeAlias = CsvFile | Worksheet


def read_user_table(
    path: Path,
    required: Sequence[str],
    optional: Sequence[str] = (),
    encoding: StatedEncoding = ONLY_UNICODE,
) -> pd.DataFrame:
    """Read a CSV file, or the first sheet of a workbook that has the required columns.

    Args:
        path: The file.
        required: The columns that it must have, in any letter case. They get this spelling.
        optional: More columns that get this spelling. All others keep the user's.
        encoding: That of a CSV file which isn't in Unicode.

    Returns:
        The named columns' cells as text, or nan if they are empty, indexed by their line's number.

    Raises:
        InputError: If it can't be read, or lacks a required column.
    """
    expected = f"a table with the columns {', '.join(required)}" if required else "a table"
    sheets = tables_in(path, encoding)
    if not sheets:
        what = f"the table {path} can't be read, because it is missing, empty or closed to you"
        raise InputError(what, expected, "correct its path, or save or download the file again")
    sought = set(map(column_name, required or optional))
    sheet = max(sheets, key=lambda sheet: len(sought.intersection(sheet.columns)))
    table = sheet.read()
    if absent := [name for name in required if column_name(name) not in table]:
        raise InputError(
            f"the table {path} lacks the columns {', '.join(absent)}",
            expected,
            "add these columns, or correct their names in the table's header",
        )
    names = (*sheet.headers, *required, *optional)
    spelling = {column_name(name): unquote_formula(name.strip()) for name in names}
    table = table.filter(list(spelling)).rename(columns=spelling)
    return table.mask(table == "")


def find_spreadsheets(root: Path, encoding: StatedEncoding = ONLY_UNICODE) -> list[Spreadsheet]:
    """Return the tables that are directly in a folder, the CSV and TSV files first.

    A workbook that was also saved as CSV is left out.
    """
    # Excel keeps a file ~$name.xlsx while the workbook is open.
    paths = sorted(path for path in root.glob("[!~]*") if not is_hidden(path.name))
    texts = [path for path in paths if path.suffix.lower() in (".csv", ".tsv")]
    saved = {path.stem for path in texts}
    workbooks = [path for path in paths if _is_workbook(path) and path.stem not in saved]
    return [table for path in texts + workbooks for table in tables_in(path, encoding)]


def tables_in(path: Path, encoding: StatedEncoding) -> Sequence[Spreadsheet]:
    """Return a CSV file as a table, or a workbook's sheets; none if it is empty or missing."""
    if _is_workbook(path):
        return _worksheets(path.absolute(), path.stat().st_ctime_ns)
    file = sniff_csv(path, encoding)
    return [file] if file else []


def column_name(header: str) -> str:
    """Return a header in lower case, and without slashes, which a shard's fields can't have."""
    return unquote_formula(header.strip()).lower().replace("/", "_")


def sniff_csv(path: Path, encoding: StatedEncoding) -> CsvFile | None:
    """Return a CSV file with its delimiter and header; None if it is empty or can't be opened."""
    head = read_head(path, _SNIFFED_BYTES, encoding.name)
    stated = _DELIMITER_LINE.match(head)
    delimiters = stated[1] if stated else _DELIMITERS
    delimiter = max(delimiters, key=lambda each: _regularity(_first_rows(head, each)))
    rows = _first_rows(head, delimiter)
    if stated:
        rows[0] = []
    index = _header_index(rows)
    return None if index is None else CsvFile(path, encoding, delimiter, index, tuple(rows[index]))


def _is_workbook(path: Path) -> bool:
    return path.suffix.lower() == ".xlsx" and os.path.isfile(path)


def _first_rows(text: str, delimiter: str) -> list[list[str]]:
    reader = csv.reader(io.StringIO(text), delimiter=delimiter, skipinitialspace=True)
    rows: list[list[str]] = []
    # Reading the whole table reports a damaged row.
    with contextlib.suppress(csv.Error):
        rows.extend(islice(reader, _SNIFFED_ROWS))
    return rows


def _regularity(rows: Sequence[Sequence[str]]) -> tuple[int, int]:
    """Return how many rows a delimiter splits like their header, and into how many cells."""
    index = _header_index(rows)
    if index is None or len(rows[index]) < 2:
        return 0, 0
    width = len(rows[index])
    return sum(len(row) == width for row in rows[index:]), width


def _header_index(rows: Iterable[Sequence[str]]) -> int | None:
    """Return the index of the first row that isn't empty or a title, which fills few cells."""
    filled = ((index, row) for index, row in enumerate(rows) if any(map(str.strip, row)))
    widths = {
        # R and pandas leave the header of their first column empty.
        index: sum(bool(cell.strip()) for cell in row) + (not row[0] and all(row[1:]))
        for index, row in islice(filled, _MAX_TITLE_ROWS)
    }
    return next((index for index in widths if 2 * widths[index] > max(widths.values())), None)


@functools.lru_cache(maxsize=8)
def _worksheets(path: Path, _changed_ns: int) -> list[Worksheet]:
    """Return a workbook's tables. It may be unrelated to the images, so a fault only warns."""
    try:
        sheets = _read_workbook(path)
    except InputError as error:
        LOG.warning(
            "warning: %s. If this workbook has labels that you need, save it as CSV", error.what
        )
        return []
    worksheets = []
    for title, cells in sheets.items():
        header_row = _header_index(cells.itertuples(index=False))
        if header_row is None:
            continue
        named = cells.loc[header_row:, cells.loc[header_row] != ""]
        headers = tuple(named.iloc[0])
        table = named.iloc[1:].set_axis(list(headers), axis=1)
        table.index += 1
        name = f"{path.name}, sheet {title}" if len(sheets) > 1 else path.name
        worksheets.append(Worksheet(path, name, headers, table))
    return worksheets


def _read_workbook(path: Path) -> dict[str, pd.DataFrame]:
    """Return all cells of each sheet as text, by the sheet's title."""
    with (
        # openpyxl has no exception of its own for damaged content.
        reading(path, "an Excel workbook", "open the file in Excel, and save it as CSV", Exception),
        # It warns of styles and other features that have nothing to do with the cells.
        warnings.catch_warnings(action="ignore", category=UserWarning),
    ):
        with zipfile.ZipFile(path) as archive:
            if sum(member.file_size for member in archive.infolist()) > _MAX_MB << 20:
                raise ValueError(
                    f"the workbook has more than {_MAX_MB} MB when unpacked, which is too large"
                )
        with pd.ExcelFile(path, engine="openpyxl") as workbook:
            for sheet in workbook.book.worksheets:
                sheet.reset_dimensions()
            _check_size(row for sheet in workbook.book.worksheets for row in sheet.values)
            sheets = pd.read_excel(workbook, None, header=None, dtype=str, keep_default_na=False)
    # Only the cells with a formula's error are missing.
    return {title: cells.fillna("#N/A") for title, cells in sheets.items()}


def _check_size(rows: Iterable[Sized]) -> None:
    """Raise a `ValueError` if a table is too large. pandas fills up every short row."""
    num_columns = 1
    for num_rows, row in enumerate(rows, start=1):
        num_columns = max(num_columns, len(row))
        if num_columns > _MAX_COLUMNS or num_rows * num_columns > _MAX_CELLS:
            raise ValueError(
                f"the table has more than {_MAX_COLUMNS:,} columns or {_MAX_CELLS:,} cells, which "
                "is too large"
            )


def _tidy(table: pd.DataFrame) -> pd.DataFrame:
    table = table.rename(columns=column_name)
    if table.columns.has_duplicates:
        raise ValueError("two columns have the same name in the table's header")
    table = table.map(lambda cell: unquote_formula(cell.strip(_PADDING))).astype(str)
    # A delimiter at the end of each line gives a column without a header or content.
    is_surplus = table.columns.str.startswith("unnamed: ") & (table == "").all()
    table = table.loc[:, ~is_surplus]
    # Spreadsheets leave empty rows at the end.
    return table[(table != "").any(axis=1)]
