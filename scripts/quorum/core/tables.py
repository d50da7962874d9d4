"""Read and write tables. Their columns and types are checked against a schema each time.

Next to a CSV file is `<name>.csv-metadata.json` (named as in W3C's "CSV on the Web"), with the
columns' units and the table's provenance. A Parquet file holds the same in its own metadata.
"""

import csv
import json
import re
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import TypeAlias

import numpy as np
import pandas as pd

from quorum.core.errors import InputError, reading
from quorum.core.files import atomic_file, write_text
from quorum.core.provenance import current_provenance
from quorum.core.table_schemas import Column, TableSchema, load_schema

Row: TypeAlias = dict[str, object]
"""One row of a table that is being built, by column name. The table's schema declares the keys."""
# A table while it is checked or converted. Each change to a DataFrame costs far more.
_Columns: TypeAlias = dict[str, pd.Series]

# By default, pandas keeps texts in Arrow where that is installed, which only suits long tables.
_TEXT = pd.StringDtype("python")
_PANDAS_DTYPES = {
    "string": _TEXT,
    "integer": pd.Int64Dtype(),
    "number": np.dtype("float64"),
    "boolean": pd.BooleanDtype(),
}
_ITEM_TYPES: dict[str, type] = {"strings": str, "integers": int, "numbers": float}
_TEXT_TYPES = ("string", "strings")
# A CSV file holds lists as text too, whatever their items are.
_STORED_AS_TEXT = ("string", *_ITEM_TYPES)
# Rows with lists are stored in small groups, so that a reader can load only those that it needs.
_LIST_ROWS_PER_GROUP = 2048

# Spreadsheets run a text that starts like this as a formula, unless a quote precedes it.
_FORMULA = r"(?='*(?:[=@\t\r]|[+-](?!\d*+\.?\d*$)))"
_BARE_FORMULA = re.compile(f"^{_FORMULA}")
_QUOTED_FORMULA = re.compile(f"^'{_FORMULA}")
_NEW_CELL = re.compile(r"\r|[;\t][=@+-]")


def write_table(
    rows: pd.DataFrame | Sequence[Mapping[str, object]], path: str | Path, table: str
) -> None:
    """Check a table against its schema, and write it with the running step's provenance.

    Args:
        rows: The table. If it is a list of rows, a key that a row lacks is a missing value.
        path: The file to write, .csv or .parquet.
        table: The name of its schema.

    Raises:
        InputError: If it doesn't fit the schema, or the disk is full.
    """
    path = Path(path)
    schema = load_schema(table)
    frame = rows if isinstance(rows, pd.DataFrame) else _frame_from_rows(rows, table)
    values = _check_columns(dict(frame.items()), table, path.name)
    columns = schema.columns_for(values)
    if path.suffix == ".parquet":
        _write_parquet(values, path, columns)
    else:
        _write_csv(values, path, columns, table)


def make_table(rows: Sequence[Mapping[str, object]], table: str) -> pd.DataFrame:
    """Return rows as a table with the columns and types of its schema, as `write_table` would."""
    return check_table(_frame_from_rows(rows, table), table, table)


def read_table(path: str | Path, table: str) -> pd.DataFrame:
    """Read a table, .csv or .parquet, and check it against the schema named `table`.

    Returns:
        The table. Scalars have pandas' nullable types, and lists are Python lists.

    Raises:
        InputError: If it is missing, damaged, or doesn't fit the schema.
    """
    path = Path(path)
    schema = load_schema(table)
    expected = f"a table with the columns that workflow/schemas/tables/{table}.yaml describes"
    stored_as_text = [column.name for column in schema.columns if column.dtype in _STORED_AS_TEXT]
    with reading(f"the table {path}", expected, _remake_fix(schema)):
        if path.suffix == ".parquet":
            return check_table(_read_parquet(path), table, path.name)
        frame = _read_csv(path, dtype=dict.fromkeys(stored_as_text, _TEXT))

    # The rest is for CSV only: it undoes how `_write_csv` stored strings and lists.
    values = dict(frame.items())
    for column in schema.columns_for(values):
        if column.may_be_absent and column.name not in values:
            values[column.name] = pd.Series(index=frame.index, dtype=_TEXT)
        if column.name in values and column.dtype in _STORED_AS_TEXT:
            values[column.name] = _from_cells(values[column.name], column, path.name)
    return _as_frame(_check_columns(values, table, path.name))


def read_tables(paths: Iterable[str | Path], table: str) -> pd.DataFrame:
    """Read several files of one schema, such as one per shard, as one table."""
    parts = [read_table(path, table) for path in paths]
    filled_parts = [part for part in parts if len(part)]
    # If all parts are empty, the first one supplies the columns.
    return pd.concat(filled_parts or parts[:1], ignore_index=True)


def check_table(frame: pd.DataFrame, table: str, origin: str) -> pd.DataFrame:
    """Return a table with the columns, order and types of its schema.

    Args:
        frame: The table.
        table: The name of its schema.
        origin: Its file, for the error message.

    Raises:
        InputError: If a column is unknown or absent, or a value is missing or of another type.
    """
    return _as_frame(_check_columns(dict(frame.items()), table, origin))


def read_columns(path: str | Path, *names: str) -> pd.DataFrame:
    """Read some columns of one of our own CSV tables, whatever its schema.

    Raises:
        InputError: If it can't be read, or lacks one of them.
    """
    expected = f"a table with the columns {', '.join(names)}"
    with reading(
        f"the table {path}",
        expected,
        "delete that file, and repeat the Quorum command that wrote it",
    ):
        return _read_csv(path, usecols=names)[list(names)]


def table_of(path: str | Path) -> str:
    """Return the name of the schema of one of our own CSV tables."""
    metadata = json.loads(_metadata_path(Path(path)).read_text(encoding="utf-8"))
    return str(metadata["table"])


def read_benchmarks(folder: Path) -> pd.DataFrame:
    """Read Snakemake's benchmarks.

    Returns:
        One row per job: `rule`, `experiment`, `job`, wall time `s` [s], `cpu_time` [s] and peak
        memory `max_rss` [MB].
    """
    rows = []
    for path in sorted(folder.glob("*/**/*.tsv")):
        rule, *subfolders = path.relative_to(folder).parent.parts
        last_measurement = pd.read_csv(path, sep="\t", na_values="-").iloc[-1]
        job = {"rule": rule, "experiment": "/".join(subfolders), "job": path.stem}
        rows.append({**job, **last_measurement})
    return pd.DataFrame(rows, columns=["rule", "experiment", "job", "s", "cpu_time", "max_rss"])


def csv_text(frame: pd.DataFrame) -> str:
    """Return any table as CSV that is safe to open in a spreadsheet."""
    return _to_csv(frame.map(_quote_formula).rename(columns=_quote_formula))


def round_significant(value: float, digits: int = 6) -> float:
    """Return a value with so many decimals or, if it is below 0.1, so many significant digits.

    Fixed decimals would turn the volume of a cell into 0 mm³.
    """
    return round(float(value), digits) if abs(value) >= 0.1 else float(f"{value:.{digits}g}")


def round_table(frame: pd.DataFrame, digits: int = 6) -> pd.DataFrame:
    """Return a table whose columns of floats have gone through `round_significant`."""
    floats = frame.select_dtypes(float)
    return frame.assign(
        **{name: floats[name].map(round_significant, digits=digits) for name in floats}
    )


def unquote_formula(cell: str) -> str:
    """Return a cell without the quote that `csv_text` puts before a formula."""
    return _QUOTED_FORMULA.sub("", cell) if cell.startswith("'") else cell


def _quote_formula(cell: object) -> object:
    return f"'{cell}" if isinstance(cell, str) and _BARE_FORMULA.match(cell) else cell


def _to_csv(frame: pd.DataFrame) -> str:
    text = str(frame.to_csv(index=False, lineterminator="\n"))
    # Python leaves these unquoted, but a spreadsheet may start a new cell after them.
    if _NEW_CELL.search(text):
        return str(frame.to_csv(index=False, lineterminator="\n", quoting=csv.QUOTE_NONNUMERIC))
    return text


def _frame_from_rows(rows: Sequence[Mapping[str, object]], table: str) -> pd.DataFrame:
    """Return the rows as a frame with the columns of the table's schema, in its order.

    A key that a row lacks becomes a missing value. Keys that the schema lacks are dropped.
    """
    frame = pd.DataFrame(rows)
    columns = load_schema(table).columns_for(frame.columns)
    return frame.reindex(columns=[column.name for column in columns])


def _as_frame(values: _Columns) -> pd.DataFrame:
    """Return columns of one index as a table. pandas copies a column only once it is changed."""
    return pd.DataFrame(values, copy=False)


def _check_columns(values: _Columns, table: str, origin: str) -> _Columns:
    """Return a table's columns in the order and types of its schema; see `check_table`."""
    schema = load_schema(table)
    columns = schema.columns_for(values)
    expected_names = {column.name for column in columns}
    unknown = sorted(values.keys() - expected_names)
    absent = sorted(expected_names - values.keys())
    fix = _remake_fix(schema)
    if unknown or absent:
        faults = {"has the unknown columns": unknown, "lacks the columns": absent}
        stated = (f"{fault} {names}" for fault, names in faults.items() if names)
        what = f"the table {origin} {', and '.join(stated)}"
        raise InputError(
            what, f"exactly the columns that workflow/schemas/tables/{table}.yaml lists", fix
        )
    return {
        column.name: _check_column(values[column.name], column, origin, fix) for column in columns
    }


def _check_column(values: pd.Series, column: Column, origin: str, fix: str) -> pd.Series:
    """Return the values in the column's type. `origin` and `fix` are for the `InputError`."""
    location = f"column {column.name} of the table {origin}"
    pandas_dtype = _PANDAS_DTYPES.get(column.dtype)
    if pandas_dtype is not None and values.dtype != pandas_dtype:
        try:
            values = values.astype(pandas_dtype)
        except (TypeError, ValueError) as error:
            what = f"{location} has a value that isn't a valid {column.dtype} ({error})"
            raise InputError(
                what, f"a value of the type {column.dtype} in every row", fix
            ) from error
    if not column.nullable and values.array.isna().any():
        what = f"{location} lacks {int(values.isna().sum())} values (their cells are empty)"
        raise InputError(what, "a value in every row", fix)
    return values


def _read_csv(path: str | Path, **options: object) -> pd.DataFrame:
    """Read a CSV file with pandas' `options`, taking only empty cells for missing values."""
    # By default, pandas also takes texts such as "None", "NA" and "null" for missing.
    return pd.read_csv(path, keep_default_na=False, na_values=[""], **options)


def _read_parquet(path: Path) -> pd.DataFrame:
    import pyarrow.parquet as pq

    # pandas would open it as a data set of many files, which takes longer than reading most tables.
    with pq.ParquetFile(path) as file:
        frame: pd.DataFrame = file.read(use_threads=False).to_pandas(use_threads=False)
    return frame


def _write_csv(values: _Columns, path: Path, columns: list[Column], table: str) -> None:
    """Write a CSV file, and its metadata beside it."""
    cells = {column.name: _to_cells(values[column.name], column) for column in columns}
    metadata = {"url": path.name, "table": table, **_metadata(columns)}
    write_text(_metadata_path(path), json.dumps(metadata, indent=1, sort_keys=True) + "\n")
    write_text(path, _to_csv(_as_frame(cells)))


def _write_parquet(values: _Columns, path: Path, columns: list[Column]) -> None:
    import pyarrow as pa
    import pyarrow.parquet as pq

    try:
        arrow_table = pa.Table.from_pandas(_as_frame(values), preserve_index=False)
    except UnicodeEncodeError as error:
        what = (
            f"the table {path.name} can't be written, because the text {error.object!a} isn't "
            "valid Unicode"
        )
        raise InputError(
            what,
            "file and folder names in UTF-8",
            "rename the file or folder whose name contains this text",
        ) from error
    metadata = {**(arrow_table.schema.metadata or {}), "quorum": json.dumps(_metadata(columns))}
    arrow_table = arrow_table.replace_schema_metadata(metadata)
    has_lists = any(column.dtype in _ITEM_TYPES for column in columns)
    rows_per_group = _LIST_ROWS_PER_GROUP if has_lists else None
    with atomic_file(path) as temporary:
        pq.write_table(arrow_table, temporary, compression="zstd", row_group_size=rows_per_group)


def _metadata(columns: list[Column]) -> dict[str, object]:
    described_columns = [column.to_dict() for column in columns]
    return {"columns": described_columns, "made_by": current_provenance()}


def _metadata_path(csv_path: Path) -> Path:
    return csv_path.with_name(f"{csv_path.name}-metadata.json")


def _to_cells(values: pd.Series, column: Column) -> pd.Series:
    """Return a column for CSV: lists joined by spaces, and a quote before each formula."""
    if column.dtype in _ITEM_TYPES:
        values = pd.Series(list(map(_join_list, values)), values.index, _TEXT)
    return _replace_at_start(values, _BARE_FORMULA, "'") if column.dtype in _TEXT_TYPES else values


def _from_cells(cells: pd.Series, column: Column, origin: str) -> pd.Series:
    """Undo `_to_cells` for a column of texts or lists. `origin` is for the `InputError`."""
    # pandas has guessed the type of a column that only matches a wildcard.
    texts = cells if cells.dtype == _TEXT else cells.astype(_TEXT)
    texts = _replace_at_start(texts, _QUOTED_FORMULA, "")
    return _split_lists(texts, column, origin) if column.dtype in _ITEM_TYPES else texts


def _replace_at_start(texts: pd.Series, pattern: re.Pattern[str], replacement: str) -> pd.Series:
    """Return a column of texts with a pattern's match replaced; the pattern starts with `^`."""
    # Few columns have a match, and searching their distinct values is much faster than replacing.
    distinct_values = set(np.asarray(texts.array))
    if any(isinstance(value, str) and pattern.match(value) for value in distinct_values):
        return texts.str.replace(pattern, replacement, regex=True)
    return texts


def _join_list(value: object) -> str:
    """Return a list as text: missing items as `nan`, and a missing list as empty.

    A value that is text already stays as it is.
    """
    if isinstance(value, str):
        return value
    if not isinstance(value, Iterable):
        return ""
    return " ".join("nan" if pd.isna(item) else str(item) for item in value)


def _split_lists(texts: pd.Series, column: Column, origin: str) -> pd.Series:
    """Undo `_join_list` for a column: return a list per row, with items of the column's type."""
    item_type = _ITEM_TYPES[column.dtype]
    location = f"column {column.name} of the table {origin}"
    with reading(
        location,
        f"values of the type {column.dtype}, separated by spaces",
        "undo any edit of that table; or delete it, and repeat the Quorum command that wrote it",
    ):
        lists = [list(map(item_type, text.split())) for text in texts.to_numpy(object, na_value="")]
    return pd.Series(lists, dtype=object, index=texts.index)


def _remake_fix(schema: TableSchema) -> str:
    """Return what to do about a table that is damaged, or doesn't fit its schema."""
    if schema.made_by == "a person":
        return "correct the table in a text editor"
    return (
        "undo any edit of that table; or delete it, and repeat the Quorum command that wrote it "
        f"(in the step {schema.made_by})"
    )
