"""Tables with a schema: columns and types are checked on every read and write.

A schema is `workflow/schemas/tables/<table>.yaml`:

    table: series
    made_by: list_series
    meaning: one row per CT series
    columns:
      - patient_id
      - {name: thickness_mm, dtype: number, unit: mm, nullable: true, meaning: of its slices}

`patient_id` is one of the columns that many tables share: workflow/schemas/columns.yaml. A name
ending in `*` stands for any number of columns with that prefix. dtype is string, integer, number,
boolean, strings (space-separated in CSV, a list in Parquet), integers or numbers (stored the same
way). Next to a CSV table is `<name>.csv-metadata.json` (named as in W3C's "CSV on the
Web") with the columns' units and the table's provenance.
"""

import fnmatch
import functools
import importlib
import json
import re
from pathlib import Path

import pandas as pd

from quorum.core.errors import InputError, reading
from quorum.core.files import write_text, write_whole
from quorum.core.schema import SCHEMAS, read_yaml

TABLES = SCHEMAS / "tables"
SHARED = "columns.yaml"  # beside the folder of tables
SCALARS = {"string": "string", "integer": "Int64", "number": "float64", "boolean": "boolean"}
LIST_ROWS_AT_ONCE = 2048
# Spreadsheets run a text that starts like this; a quote before it shows them that it is none.
FORMULA = r"(?='*(?:[=@\t\r]|[+-](?!\d*\.?\d*$)))"
QUOTE = {True: re.compile(f"^{FORMULA}"), False: re.compile(f"^'{FORMULA}")}
TEXTS = ("string", "strings")
LISTS = {"strings": str, "integers": int, "numbers": float}
# Only empty cells are missing: to pandas, so are texts such as None, NA and null.
ONLY_EMPTY = {"keep_default_na": False, "na_values": [""]}


@functools.cache
def load_schema(table: str) -> dict:
    """Return the schema of a table by its name, for example `nodules`."""
    schema, shared = read_yaml(TABLES / f"{table}.yaml"), read_yaml(TABLES.parent / SHARED)
    columns = []
    for entry in schema["columns"]:
        own = entry if isinstance(entry, dict) else {"name": entry}
        found = shared.get(own["name"], {})
        if isinstance(found, str):
            columns += importlib.import_module(found).columns()
            continue
        names = found if isinstance(found, list) else [own["name"]]  # a group, such as `run`
        columns += [{**shared.get(name, {}), **own, "name": name} for name in names]
    return {**schema, "columns": columns}


def column_names(table: str) -> list:
    """Return the names of a table's columns, in the schema's order."""
    return [column["name"] for column in load_schema(table)["columns"]]


def columns_of(schema: dict, names) -> list:
    """Return a schema's columns for a table with these names; each match of a `*` is a column."""
    found = []
    for column in schema["columns"]:
        is_several = "*" in column["name"]
        matching = fnmatch.filter(names, column["name"]) if is_several else [column["name"]]
        found += [{**column, "name": name} for name in matching]
    return found


def check_table(frame: pd.DataFrame, table: str, origin: str) -> pd.DataFrame:
    """Return `frame` with the schema's columns, order and types, or raise an InputError."""
    schema = load_schema(table)
    expected = columns_of(schema, frame.columns)
    names = [column["name"] for column in expected]
    unknown, missing = sorted(set(frame.columns) - set(names)), sorted(set(names) - set(frame))
    fix = f"recreate it with the rule {schema['made_by']}"
    if unknown or missing:
        what = f"the table {origin} has unknown columns {unknown} and lacks {missing}"
        raise InputError(what, f"the columns of workflow/schemas/tables/{table}.yaml", fix)
    columns = {}
    for column in expected:
        name, dtype = column["name"], column["dtype"]
        values, place = frame[name], f"column {name} of the table {origin}"
        if dtype in SCALARS and values.dtype != SCALARS[dtype]:
            try:
                values = values.astype(SCALARS[dtype])
            except (TypeError, ValueError) as error:
                what = f"{place} has a value that is no {dtype} ({error})"
                raise InputError(what, f"{dtype} everywhere", fix) from error
        if not column.get("nullable", False) and values.array.isna().any():
            what = f"{place} lacks {int(values.isna().sum())} values"
            raise InputError(what, "a value in every row", fix)
        columns[name] = values
    return pd.DataFrame(columns, index=frame.index)


def write_table(frame: pd.DataFrame | list, path, table: str, made_by: dict):
    """Check a table against its schema and write it with its metadata, as .csv or .parquet.

    Keys absent from a row, if it is a dict, are missing values. `made_by` is from `provenance`.
    """
    path = Path(path)
    if isinstance(frame, list):
        frame = pd.DataFrame(frame)
        names = [column["name"] for column in columns_of(load_schema(table), frame.columns)]
        frame = frame.reindex(columns=names)
    frame = check_table(frame, table, path.name)
    columns = columns_of(load_schema(table), frame.columns)
    if path.suffix == ".parquet":
        write_parquet(frame, path, columns, made_by)
        return
    for column in columns:
        if column["dtype"] in LISTS:
            frame[column["name"]] = [join_values(value) for value in frame[column["name"]]]
        if column["dtype"] in TEXTS:
            frame[column["name"]] = quote_formulas(frame[column["name"]])
    metadata = {"url": path.name, "table": table, "columns": columns, "made_by": made_by}
    text = json.dumps(metadata, indent=1, sort_keys=True) + "\n"
    write_text(path.with_name(f"{path.name}-metadata.json"), text)
    with write_whole(path) as temporary:
        frame.to_csv(temporary, index=False, lineterminator="\n")


def quote_formulas(texts: pd.Series, *, is_written=True) -> pd.Series:
    """Return a column of texts for a CSV file, or as it was before that."""
    texts, pattern = texts.astype("string"), QUOTE[is_written]
    has_one = any(map(pattern.match, set(texts.to_numpy(object, na_value=""))))
    return texts.str.replace(pattern, "'" if is_written else "", regex=True) if has_one else texts


def csv_text(frame: pd.DataFrame) -> str:
    """Return any table as CSV for people, with quoted formulas."""
    cells = frame.map(lambda one: QUOTE[True].sub("'", one) if isinstance(one, str) else one)
    return cells.to_csv(index=False, lineterminator="\n")


def write_parquet(frame, path, columns, made_by):
    """Write a checked table as Parquet, with schema and provenance in the file's metadata."""
    import pyarrow as pa
    import pyarrow.parquet as pq

    arrow = pa.Table.from_pandas(frame, preserve_index=False)
    notes = {"quorum": json.dumps({"columns": columns, "made_by": made_by})}
    arrow = arrow.replace_schema_metadata({**(arrow.schema.metadata or {}), **notes})
    with write_whole(path) as temporary:
        # Rows with lists are stored in small groups, so that readers can load only those needed.
        has_lists = any(column["dtype"] in LISTS for column in columns)
        size = LIST_ROWS_AT_ONCE if has_lists else None
        pq.write_table(arrow, temporary, compression="zstd", row_group_size=size)


def join_values(value) -> str:
    """Return a list as space-separated text; missing items as `nan`, a missing list as empty."""
    if value is None or (not hasattr(value, "__len__") and pd.isna(value)):
        return ""
    if isinstance(value, str):
        return value
    return " ".join("nan" if pd.isna(member) else str(member) for member in value)


def read_table(path, table: str) -> pd.DataFrame:
    """Read a table and check it against its schema.

    Scalars have pandas' nullable types, lists are Python lists (numbers: nan if missing).
    """
    path, schema = Path(path), load_schema(table)
    expected = f"a table of workflow/schemas/tables/{table}.yaml"
    with reading(f"the table {path}", expected, f"make it with the rule {schema['made_by']}"):
        if path.suffix == ".parquet":
            return check_table(pd.read_parquet(path), table, path.name)
        texts = {c["name"]: "string" for c in schema["columns"] if c["dtype"] in ("string", *LISTS)}
        frame = pd.read_csv(path, dtype=texts, **ONLY_EMPTY)
    for column in columns_of(schema, frame.columns):
        if column["dtype"] in TEXTS and column["name"] in frame:
            frame[column["name"]] = quote_formulas(frame[column["name"]], is_written=False)
        if column["dtype"] in LISTS and column["name"] in frame:
            frame[column["name"]] = split_column(frame[column["name"]], column, path.name)
    return check_table(frame, table, path.name)


def read_foreign_csv(path, columns) -> pd.DataFrame:
    """Return a foreign CSV that has these columns, as text; missing values are nan."""
    expected = f"a CSV with the columns {', '.join(columns)}"
    again = "download or export that file again"
    with reading(f"the table {path}", expected, f"correct its path, or {again}"):
        table = pd.read_csv(path, dtype=str, **ONLY_EMPTY)
    if lacking := [name for name in columns if name not in table]:
        what = f"the table {path} lacks the columns {', '.join(lacking)}"
        raise InputError(what, expected, f"{again}, or rename its columns")
    return table


def table_of(path) -> str:
    """Return the name of the schema of one of our own CSV tables."""
    return json.loads(Path(f"{path}-metadata.json").read_text(encoding="utf-8"))["table"]


def read_columns(path, *names: str) -> pd.DataFrame:
    """Return some columns of one of our own CSV tables, whatever its schema."""
    expected = f"a table with the columns {', '.join(names)}"
    with reading(f"the table {path}", expected, "make it again with its rule"):
        return pd.read_csv(path, usecols=names, **ONLY_EMPTY)[list(names)]


def read_benchmarks(folder: Path) -> pd.DataFrame:
    """Return Snakemake's benchmarks, one row per job: rule, experiment, job, and its measures."""
    rows = []
    for path in sorted(folder.glob("*/**/*.tsv")):
        rule, *folders = path.relative_to(folder).parent.parts
        names = {"rule": rule, "experiment": "/".join(folders), "job": path.stem}
        rows.append({**names, **pd.read_csv(path, sep="\t", na_values="-").iloc[-1]})
    return pd.DataFrame(rows, columns=["rule", "experiment", "job", "s", "cpu_time", "max_rss"])


def read_tables(paths, table: str) -> pd.DataFrame:
    """Return several files of one schema, for example one per shard, as one table."""
    parts = [read_table(path, table) for path in paths]
    return pd.concat([part for part in parts if len(part)] or parts[:1], ignore_index=True)


def split_column(texts: pd.Series, column: dict, origin: str) -> pd.Series:
    """Return a column of space-separated texts as lists; missing text gives an empty list."""
    kind = LISTS[column["dtype"]]
    place = f"column {column['name']} of the table {origin}"
    with reading(place, column["dtype"], "recreate the table with its rule"):
        lists = [list(map(kind, text.split())) for text in texts.to_numpy(object, na_value="")]
    return pd.Series(lists, dtype=object, index=texts.index)
