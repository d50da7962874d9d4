"""Tables and sections of the report. Numbers are only formatted by `Table.cell`."""

import math
from dataclasses import dataclass, field

import pandas as pd

from quorum.core.schema import read_yaml
from quorum.core.table_schemas import load_schema
from quorum.core.tables import TABLES, csv_text
from quorum.report import LOOK
from quorum.report.svg import number
from quorum.report.words import MEASURES, code_words, say


@dataclass(frozen=True)
class Column:
    """One column."""

    key: str  # name in the rows and in the CSV file
    label: str  # heading, with the unit
    is_number: bool = False  # right-aligned and sorted by value
    digits: int | None = None  # decimals to show, the CSV file keeps all; None: as many as needed
    ends: tuple = ()  # keys of an interval's two ends, shown after the value
    note: str = ""  # meaning, shown as a tooltip


@dataclass(frozen=True)
class Table:
    """A table of the report."""

    name: str  # of its file and anchor
    caption: str
    columns: list
    rows: list = field(default_factory=list)  # dicts
    opens_samples: bool = False  # a click on a sample's name shows its picture
    num_pictures: int = 0  # of the first rows' samples, above the table

    def cell(self, row: dict, column: Column) -> str:
        """Return a value formatted for display."""
        value = row.get(column.key)
        if value is None or not column.is_number:
            return "–" if value is None else say(column.key, value)
        return interval(value, *(row.get(end) for end in column.ends), digits=column.digits)

    def csv_text(self, data_kind: str) -> str:
        """Return the table as CSV: full precision, codes instead of words, kind of images."""
        keys = [key for column in self.columns for key in (column.key, *column.ends)]
        frame = pd.DataFrame(self.rows, columns=keys, dtype=object)
        return csv_text(frame.assign(data_kind=data_kind))


def interval(value, low=None, high=None, digits: int | None = None) -> str:
    """Return `0.812 (0.800 to 0.824)`, or only the value if there is no interval."""
    words = number(value, digits)
    if low is None or math.isnan(low):
        return words
    return f"{words} ({number(low, digits)} to {number(high, digits)})"


def plain(value):
    """Return a NumPy or pandas scalar as a Python one, missing values as None; lists unchanged."""
    if isinstance(value, list | tuple) or getattr(value, "ndim", 0):
        return list(value)
    if pd.isna(value):
        return None
    return value.item() if hasattr(value, "item") else value


def records(frame: pd.DataFrame) -> list:
    """Return a DataFrame's rows as dicts of Python values."""
    return [{key: plain(value) for key, value in row.items()} for row in frame.to_dict("records")]


def make_table(name: str, caption: str, rows, headings: dict, schema: str = "", **more) -> Table:
    """Return a table of a DataFrame's or dicts' columns that have a heading.

    A heading is text, or (text, decimals). The column `"value low high"` is a value with its
    interval. The schema has the columns' meanings, shown as tooltips. Columns without a value in
    any row are left out.
    """
    rows = rows if isinstance(rows, list) else records(rows)
    notes = {c["name"]: c["meaning"] for c in load_schema(schema)["columns"]} if schema else {}
    columns = []
    for keys, heading in headings.items():
        key, *ends = keys.split()
        label, digits = heading if isinstance(heading, tuple) else (heading, None)
        present = [row[key] for row in rows if row.get(key) is not None]
        if rows and not present:
            continue
        is_number = bool(present) and all(type(value) in (int, float) for value in present)
        label = label.replace(" % ", "\N{NO-BREAK SPACE}%\N{NO-BREAK SPACE}")
        columns.append(Column(key, label, is_number, digits, tuple(ends), notes.get(key, "")))
    return Table(name, caption, columns, rows, **more)


def declared(name: str, rows, words=None, **options) -> Table:
    """Return a table whose caption and headings are in workflow/report/tables.yaml.

    `words` fill in their {placeholders}.
    """
    about, words = read_yaml(LOOK / "tables.yaml")[name], words or {}
    headings = {}
    for key, heading in about["columns"].items():
        column = key.split()[0]
        heading = heading or MEASURES.get(column, code_words(column))
        text, *digits = heading if isinstance(heading, list) else [heading]
        headings[key] = text.format(**words), *(digits or [None])
    schema = about.get("schema", name.replace("-", "_"))
    schema = schema if (TABLES / f"{schema}.yaml").is_file() else ""
    return make_table(name, about["caption"].format(**words), rows, headings, schema, **options)


@dataclass(frozen=True)
class Section:
    """The content of a section."""

    gist: str = ""  # main result in a few words, shown in the heading of a collapsed section
    values: dict = field(default_factory=dict)  # variables for its template
    tables: list = field(default_factory=list)
    figures: list = field(default_factory=list)  # quorum.report.svg.Figure
    # Additional files for the assets folder: pairs of relative name and text or bytes,
    # created when they are written.
    files: object = ()
    title: str = ""  # instead of the file's TITLE
