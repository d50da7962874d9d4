"""The schemas of tables: each column's name, type, unit and meaning.

A schema is the file `workflow/schemas/tables/<table>.yaml`, or `schemas/tables/<table>.yaml` of an
extension:

    table: series
    made_by: list_series
    meaning: one row per CT series
    columns:
      - patient_id
      - {name: thickness_mm, dtype: number, unit: mm, nullable: true, meaning: of its slices}

A bare name such as `patient_id` is one of the columns that many tables share; see
`workflow/schemas/columns.yaml`. A name with `*` stands for any number of matching columns.
"""

import fnmatch
import functools
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Literal, TypeAlias

from quorum.core.errors import check_name
from quorum.core.extensions import extension_files
from quorum.core.paths import SCHEMAS
from quorum.core.settings import Settings
from quorum.core.yaml_files import Block, load_yaml

ColumnType: TypeAlias = Literal[
    "string", "integer", "number", "boolean", "strings", "integers", "numbers", "any"
]
"""The plural types are lists: separated by spaces in CSV, and real lists in Parquet.

A column of the type `any` keeps the type that it has.
"""


class Column(Settings):
    """A column of a table."""

    name: str
    """Its name."""
    dtype: ColumnType
    """The type of its values."""
    meaning: str
    """What it holds."""
    unit: str | None = None
    """The unit of its values, if they have one."""
    nullable: bool = False
    """Whether values may be missing."""
    may_be_absent: bool = False
    """Whether a CSV file may lack it, as those of earlier releases do. It is then empty."""


@dataclass(frozen=True)
class TableSchema:
    """What a table contains.

    Attributes:
        table: The table's name.
        made_by: The rule that writes it.
        meaning: What one row is.
        columns: Its columns, in order.
    """

    table: str
    made_by: str
    meaning: str
    columns: tuple[Column, ...]

    def columns_for(self, names: Iterable[str]) -> list[Column]:
        """Return the schema's columns, with its wildcards expanded for a table's column `names`.

        A column with `*` in its name becomes one column per matching name. All others are returned
        whether `names` has them or not.
        """
        names = list(names)
        columns = []
        for column in self.columns:
            if "*" in column.name:
                matches = fnmatch.filter(names, column.name)
                columns += [column.replace(name=name) for name in matches]
            else:
                columns.append(column)
        return columns


@functools.cache
def load_schema(table: str) -> TableSchema:
    """Return the schema of a table by its name, such as `nodules`.

    Raises:
        InputError: If there is no such schema, or it has a wrong key or value.
    """
    paths = schema_paths()
    check_name(
        table,
        sorted(paths),
        "table",
        "correct the table's name in your code; for a new table, describe its columns in "
        f"schemas/tables/{table}.yaml of your extension",
    )
    file = _SchemaFile.read(paths[table])
    columns = [column for entry in file.columns for column in _expand_entry(entry, paths[table])]
    return TableSchema(file.table, file.made_by, file.meaning, tuple(columns))


def column_names(table: str) -> list[str]:
    """Return the names of a table's columns, in the schema's order."""
    return [column.name for column in load_schema(table).columns]


def schema_paths() -> dict[str, Path]:
    """Return the file of every schema, by the table's name."""
    paths = [*SCHEMAS.glob("tables/*.yaml"), *extension_files("schemas/tables/*.yaml")]
    return {path.stem: path for path in paths}


class _SchemaFile(Settings):
    """A `TableSchema` as it is written, before the shared columns are filled in."""

    table: str
    """The table's name."""
    made_by: str
    """The rule that writes it."""
    meaning: str
    """What one row is."""
    columns: tuple[str | Block, ...]
    """For each column its name, or its attributes."""


def _expand_entry(entry: str | Block, path: Path) -> list[Column]:
    """Return the columns that an entry of a schema's file stands for.

    That is one column, or several if it names a group such as `run`, or another table. What the
    entry doesn't state comes from the shared column of the same name.
    """
    stated = {"name": entry} if isinstance(entry, str) else entry
    if "columns_of" in stated:
        by_name = {column.name: column for column in load_schema(str(stated["columns_of"])).columns}
        return [by_name[name] for name in stated.get("only", by_name)]
    if "name" not in stated:
        # This raises the error that says what the entry lacks.
        return [Column.parse(stated, origin=f"a column in {path}")]
    shared = _shared_columns()
    return [
        Column.parse(shared.get(name, {}) | stated | {"name": name}, f"the column {name} in {path}")
        for name in _members(str(stated["name"]))
    ]


def _members(name: str) -> list[str]:
    """Return the columns of a group, which may include other groups; or else the name itself."""
    group = _shared_columns().get(name)
    if not isinstance(group, list):
        return [name]
    return [column for member in group for column in _members(member)]


@functools.cache
def _shared_columns() -> Block:
    """Return columns.yaml: by name, a column's attributes, or the names of a group's columns."""
    shared: Block = load_yaml(SCHEMAS / "columns.yaml")
    return shared
