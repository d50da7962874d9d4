"""The tables of every page."""

import functools
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import ClassVar, Self

import pandas as pd

from quorum.core.tables import csv_text
from quorum.pages.formatting import (
    MISSING,
    NO_BREAK_SPACE,
    Record,
    enough_digits,
    format_number,
    python_rows,
)
from quorum.pages.scores import format_interval

# A browser takes seconds to lay out a longer table.
_MAX_SHOWN_ROWS = 6000
_MIN_ROWS_TO_SORT = 5
_MIN_ROWS_TO_SEARCH = 9
_WIDE_HEADING_LETTERS = 23
_WIDE_TABLE_COLUMNS = 5
_P_VALUES = ("p_value", "p_adjusted", "p_non_inferior")
_SMALLEST_SHOWN_P = 0.001
# The CSS classes of a text that is wrapped, by its least number of letters.
_WRAPPED_CLASSES = {161: "longer longest", 81: "longer", 27: "long"}


@dataclass(frozen=True)
class Heading:
    """A column to show.

    Attributes:
        key: Its name in the rows and in the CSV file.
        label: Its heading, with the unit.
        digits: Decimals to show; None for as many as suit the value. The CSV file keeps all.
        interval: The keys of an interval's two ends, which are shown after the value.
        spread: The key of a standard deviation, which is shown after ±.
        mark: The key of a flag. Where it is true, the cell ends in an asterisk.
        best: `max` or `min`, to show the column's best value in bold.
        meaning: The tooltip.
        is_number: Whether the values are aligned right, and sorted by value. `Table.of_values`
            finds this out.
    """

    key: str
    label: str
    digits: int | None = None
    interval: tuple[str, ...] = ()
    spread: str = ""
    mark: str = ""
    best: Callable[[Iterable[float]], float] | None = None
    meaning: str = ""
    is_number: bool = False

    @property
    def keys(self) -> list[str]:
        """The keys of all values in its cells."""
        return [key for key in (self.key, *self.interval, self.spread, self.mark) if key]

    @property
    def is_wide(self) -> bool:
        """Whether the heading needs more room than the values."""
        return len(self.label) >= _WIDE_HEADING_LETTERS


@dataclass(frozen=True)
class Cell:
    """A value as the page shows it.

    Attributes:
        text: The formatted value.
        raw_value: What to sort and search by; None if that is the text.
        css_class: How it is aligned and wrapped.
        url: What it links to, if anything.
        is_sample: Whether it names a sample, whose picture opens on a click.
        is_bold: Whether it is the best of its column.
        color: That of a swatch before the text, if any.
    """

    text: str
    raw_value: object = None
    css_class: str = ""
    url: str | None = None
    is_sample: bool = False
    is_bold: bool = False
    color: str = ""


@dataclass(frozen=True)
class Table:
    """A table of a page. Make one with `of_values` or `of_texts`.

    Attributes:
        name: That of its CSV file and its anchor; unique in the page or report. Without one, it has
            no file, and only a screen reader gets its caption.
        caption: One line.
        columns: What is shown of the rows.
        rows: The values.
        note: How to read it.
        label_of: Returns the text for a value that isn't a number, given its column's key.
        hidden: The keys of columns that only the CSV file has.
        colors: Those of the names in the first column.
        opens_samples: Whether the first column names samples of a report.
        num_pictures: Number of samples that are shown above the table.
        pictured_above: The samples that an earlier table shows, and this one skips.
        without_picture: The samples in the first column that can't be opened.
    """

    macro: ClassVar = "table"
    name: str
    caption: str
    columns: Sequence[Heading]
    rows: Sequence[Record]
    note: str = ""
    label_of: Callable[[str, object], str] = lambda _, value: str(value)
    hidden: Collection[str] = ()
    colors: Mapping[str, str] = field(default_factory=dict)
    opens_samples: bool = False
    num_pictures: int = 0
    pictured_above: Sequence[str] = ()
    without_picture: frozenset[str] = frozenset()

    @classmethod
    def of_values(
        cls,
        name: str,
        caption: str,
        rows: pd.DataFrame | Sequence[Record],
        headings: Sequence[Heading],
    ) -> Self:
        """Return a table with a column for each heading, except those without a value in any row.

        A table without rows keeps all its columns.
        """
        records = python_rows(rows) if isinstance(rows, pd.DataFrame) else rows
        columns = []
        for heading in headings:
            values = [row[heading.key] for row in records if row.get(heading.key) is not None]
            if records and not values:
                continue
            label = heading.label
            if not any(row.get(key) is not None for row in records for key in heading.interval):
                label = label.removesuffix(" (95 % CI)")
            label = label.replace(" % ", f"{NO_BREAK_SPACE}%{NO_BREAK_SPACE}")
            is_number = bool(values) and all(type(value) in (int, float) for value in values)
            columns.append(replace(heading, label=label, is_number=is_number))
        return cls(name, caption, columns, records)

    @classmethod
    def of_texts(
        cls,
        name: str,
        caption: str,
        rows: pd.DataFrame | Sequence[Record],
        colors: Mapping[str, str] | None = None,
    ) -> Self:
        """Return a table whose cells are formatted already, and whose keys are its headings."""
        records = python_rows(rows) if isinstance(rows, pd.DataFrame) else rows
        columns = [Heading(key, key) for key in records[0]] if records else []
        return cls(name, caption, columns, records, colors=colors or {})

    @property
    def shown_rows(self) -> Sequence[Record]:
        """The rows on the page. The CSV file has all."""
        return self.rows[:_MAX_SHOWN_ROWS]

    @property
    def linked_samples(self) -> set[str]:
        """The ids of the samples whose pictures open on a click."""
        rows = self.shown_rows if self.opens_samples else ()
        return {row[self.columns[0].key] for row in rows} - self.without_picture

    @functools.cached_property
    def shown_columns(self) -> list[Heading]:
        """The columns on the page."""
        return [column for column in self.columns if column.key not in self.hidden]

    @property
    def is_wide(self) -> bool:
        """Whether it needs the page's whole width."""
        return len(self.shown_columns) >= _WIDE_TABLE_COLUMNS

    @property
    def is_sortable(self) -> bool:
        """Whether the headings are buttons."""
        return len(self.rows) >= _MIN_ROWS_TO_SORT

    @property
    def is_searchable(self) -> bool:
        """Whether there is a search field."""
        return len(self.rows) >= _MIN_ROWS_TO_SEARCH

    @property
    def pictured_samples(self) -> list[str]:
        """The ids of the samples that are shown above the table."""
        rows = self.rows if self.num_pictures else ()
        # A sample has a row for each of its structures, but only one picture.
        sample_ids = dict.fromkeys(row["sample_id"] for row in rows)
        return [name for name in sample_ids if name not in self.pictured_above][: self.num_pictures]

    def text(self, row: Record, column: Heading) -> str:
        """Return a cell for display: a code as its label, a number with its interval, if any."""
        value = row.get(column.key)
        if value is None:
            return MISSING
        if not column.is_number:
            return self.label_of(column.key, value)
        if column.key in _P_VALUES and value < _SMALLEST_SHOWN_P:
            return f"<{NO_BREAK_SPACE}{_SMALLEST_SHOWN_P}"
        low, high = [row.get(key) for key in column.interval] or (None, None)
        digits = _digits(row, column)
        text = format_interval(value, low, high, digits)
        if (spread := row.get(column.spread)) is not None:
            text += f" ± {format_number(spread, digits)}"
        return f"{text}*" if row.get(column.mark) else text

    def cells(self, row: Record) -> list[Cell]:
        """Return a row as the page shows it."""
        return [self._cell(row, column) for column in self.shown_columns]

    def csv_text(self, **constants: str) -> str:
        """Return it as CSV, with all digits, codes instead of labels, and any constant columns."""
        keys = [key for column in self.columns for key in column.keys]
        frame = pd.DataFrame(self.rows, columns=keys, dtype=object)
        return csv_text(frame.assign(**constants))

    def _cell(self, row: Record, column: Heading) -> Cell:
        """Return a value with how it is shown: as a number, a sample, a link, or text."""
        value = row.get(column.key)
        text = self.text(row, column)
        if column.is_number:
            is_bold = self._is_best(value, column)
            return Cell(text, "" if value is None else value, css_class="n", is_bold=is_bold)
        if self.opens_samples and column is self.columns[0]:
            return Cell(text, css_class="id", is_sample=value not in self.without_picture)
        if column.key == "source" and row.get("url"):
            return Cell(text, css_class="long", url=row["url"])
        # A text that is shown under another name is sorted and searched by the stored one.
        is_relabelled = isinstance(value, str) and value != text
        color = self.colors.get(text, "") if column is self.columns[0] else ""
        return Cell(text, value if is_relabelled else None, _wrapping_class(text), color=color)

    def _is_best(self, value: float | None, column: Heading) -> bool:
        if column.best is None or value is None:
            return False
        best = column.best(row[column.key] for row in self.rows if row.get(column.key) is not None)
        # Values that look the same are treated the same.
        return format_number(value, column.digits) == format_number(best, column.digits)


def _digits(row: Record, column: Heading) -> int | None:
    """Return a cell's decimals: more than its column's for a microscopic size in millimetres."""
    usual = 3 if column.digits is None else column.digits
    is_size = "_mm" in f"{column.key} {row.get('measure')}"
    needed = enough_digits(row[column.key], usual) if is_size else usual
    return needed if needed > usual else column.digits


def _wrapping_class(text: str) -> str:
    """Return the CSS classes that let a long text wrap; none for a short one or a single word."""
    if " " in text:
        for min_letters, css_class in _WRAPPED_CLASSES.items():
            if len(text) >= min_letters:
                return css_class
    return ""
