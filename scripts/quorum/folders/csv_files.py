"""Read the CSV files of a folder, as spreadsheets and scripts write them."""

import csv
import io
import os
import re
import warnings
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

import pandas as pd

from quorum.core.errors import reading
from quorum.core.files import read_text
from quorum.core.tables import unquote_formula
from quorum.folders.names import is_hidden

PATIENT_COLUMNS = ("patient(id)?", "(subject|participant)(id)?", "pid", "lesionid")
"""Patterns for `find_column`."""
PART_COLUMNS = ("part", "split", "subset", "set")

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


@dataclass(frozen=True)
class CsvFile:
    """A CSV file, and how to read it."""

    path: Path
    encoding: str
    delimiter: str
    num_skipped_lines: int
    columns: tuple[str, ...]
    """In lower case."""

    def read(self) -> pd.DataFrame:
        """Return its cells as text, indexed by the number of each row's line in the file.

        Raises:
            InputError: If it is damaged, or too large.
        """
        errors = (OSError, ValueError, csv.Error, pd.errors.ParserWarning)
        with (
            reading(self.path, "a CSV", "correct it", errors),
            # pandas only warns as it drops the cells that have no column.
            warnings.catch_warnings(action="error", category=pd.errors.ParserWarning),
        ):
            text = read_text(self.path, _MAX_MB, self.encoding)
            self._check_size(text)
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
            table = table.rename(columns=lambda name: unquote_formula(name.strip()).lower())
            if table.columns.has_duplicates:
                raise ValueError("two columns have the same name")
        first_line = self.num_skipped_lines + _LINE_OF_FIRST_ROW
        table.index = pd.RangeIndex(first_line, first_line + len(table))
        table = table.map(lambda cell: unquote_formula(cell.strip())).astype(str)
        # Spreadsheets leave empty rows at the end.
        return table[(table != "").any(axis=1)]

    def _check_size(self, text: str) -> None:
        """Raise a `ValueError` if the table is too large. pandas fills up every short row."""
        rows = csv.reader(io.StringIO(text), delimiter=self.delimiter, skipinitialspace=True)
        num_columns = 0
        for num_rows, row in enumerate(rows, start=1):
            num_columns = max(num_columns, len(row))
            if num_columns > _MAX_COLUMNS or num_rows * num_columns > _MAX_CELLS:
                raise ValueError(f"more than {_MAX_COLUMNS:,} columns or {_MAX_CELLS:,} cells")


def find_csv_files(root: Path) -> list[CsvFile]:
    """Return the CSV and TSV files that are directly in a folder."""
    paths = sorted(path for path in root.glob("*.[ct]sv") if not is_hidden(path.name))
    return [file for path in paths if (file := sniff_csv(path))]


def find_column(columns: Iterable[str], patterns: Sequence[str]) -> str | None:
    """Return the column that matches the earliest pattern, but for spaces and punctuation."""
    plain = {name: re.sub(r"[\W_]", "", name) for name in columns}
    matches = (name for pattern in patterns for name in plain if re.fullmatch(pattern, plain[name]))
    return next(matches, None)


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
        columns = tuple(name.strip().lower() for name in names)
        return CsvFile(path, encoding, delimiter, num_skipped_lines, columns)
    return None
