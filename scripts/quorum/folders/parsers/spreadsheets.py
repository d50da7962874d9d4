"""Read a folder's spreadsheets: CSV and TSV files, and Excel's workbooks."""

import csv
import functools
import io
import os
import warnings
import zipfile
from collections.abc import Iterable, Sized
from dataclasses import dataclass, field
from pathlib import Path
from typing import TypeAlias

import pandas as pd

from quorum.core.errors import InputError, reading
from quorum.core.files import read_text
from quorum.core.logs import LOG
from quorum.core.tables import unquote_formula
from quorum.core.walking import is_hidden

# Spreadsheets write semicolons where the comma is the decimal point.
_DELIMITERS = ",;\t"
_ENCODINGS = ("utf-8-sig", "utf-16", "cp1252")
# The header alone may not show the encoding.
_SNIFFED_CHARACTERS = 1 << 20
_MAX_MB = 256
# As in Excel. The module csv limits the length of a cell.
_MAX_COLUMNS = 16_384
_MAX_CELLS = 20_000_000
# Lines count from 1, and the first is the header.
_LINE_OF_FIRST_ROW = 2
_MAX_TITLE_ROWS = 10


@dataclass(frozen=True)
class CsvFile:
    """A CSV file, and how to read it."""

    path: Path
    encoding: str
    delimiter: str
    num_skipped_lines: int
    columns: tuple[str, ...]
    """Each as its `column_name`."""

    @property
    def name(self) -> str:
        """What messages call it."""
        return self.path.name

    def read(self) -> pd.DataFrame:
        """Return its cells as text, indexed by the number of each row's line in the file.

        Raises:
            InputError: If it is damaged, or too large.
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
            text = read_text(self.path, _MAX_MB, self.encoding)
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


@dataclass(frozen=True)
class Worksheet:
    """A sheet of an Excel workbook, with the interface of `CsvFile`."""

    path: Path
    name: str
    columns: tuple[str, ...]
    _cells: pd.DataFrame = field(compare=False)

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


def find_spreadsheets(root: Path) -> list[Spreadsheet]:
    """Return the tables that are directly in a folder, the CSV and TSV files first.

    A workbook that was also saved as CSV is left out.
    """
    # Excel keeps a file ~$name.xlsx while the workbook is open.
    paths = sorted(path for path in root.glob("[!~]*") if not is_hidden(path.name))
    texts = [path for path in paths if path.suffix.lower() in (".csv", ".tsv")]
    files: list[Spreadsheet] = [file for path in texts if (file := sniff_csv(path))]
    saved = {path.stem for path in texts}
    for path in paths:
        if path.suffix.lower() == ".xlsx" and path.stem not in saved and os.path.isfile(path):
            files += _worksheets(path.absolute(), path.stat().st_ctime_ns)
    return files


def column_name(header: str) -> str:
    """Return a header in lower case, and without slashes, which a shard's fields can't have."""
    return unquote_formula(header.strip()).lower().replace("/", "_")


def sniff_csv(path: Path) -> CsvFile | None:
    """Return a CSV file with its encoding and delimiter; None if it can't be read."""
    # Opening a pipe would wait for ever.
    if not os.path.isfile(path):
        return None
    for encoding in _ENCODINGS:
        try:
            with open(path, encoding=encoding) as stream:
                lines = stream.read(_SNIFFED_CHARACTERS).split("\n", 2)
            # Such a line tells Excel the delimiter.
            num_skipped_lines = 1 if lines[0].startswith("sep=") else 0
            header = lines[num_skipped_lines]
            delimiter = max(_DELIMITERS, key=header.count)
            names = next(csv.reader([header], delimiter=delimiter, skipinitialspace=True), [])
        except (UnicodeError, OSError, IndexError, csv.Error):
            continue
        columns = tuple(map(column_name, names))
        return CsvFile(path, encoding, delimiter, num_skipped_lines, columns)
    return None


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
        is_filled = cells != ""
        if not is_filled.any(axis=None):
            continue
        # A title above the header fills few cells.
        widths = is_filled[is_filled.any(axis=1)].head(_MAX_TITLE_ROWS).sum(axis=1)
        header_row = int((2 * widths > widths.max()).idxmax())
        named = cells.loc[header_row:, is_filled.loc[header_row]]
        columns = tuple(map(column_name, named.iloc[0]))
        table = named.iloc[1:].set_axis(list(columns), axis=1)
        table.index += 1
        name = f"{path.name}, sheet {title}" if len(sheets) > 1 else path.name
        worksheets.append(Worksheet(path, name, columns, table))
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
    table = table.map(lambda cell: unquote_formula(cell.strip())).astype(str)
    # Spreadsheets leave empty rows at the end.
    return table[(table != "").any(axis=1)]
