"""Tables are checked on every read and write, and survive a round trip."""

import csv
import json
import math
import re
import typing

import pandas as pd
import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from quorum.core import table_schemas, tables
from quorum.core.errors import InputError
from quorum.core.provenance import step
from quorum.core.table_schemas import TableSchema

# As in columns.yaml: columns that a schema can use by name, and "shape", a group of two of them.
SHARED = {
    "count": {"dtype": "integer", "unit": None, "nullable": False, "meaning": "count"},
    "is_good": {"dtype": "boolean", "unit": None, "nullable": True, "meaning": "good"},
    "ids": {"dtype": "strings", "unit": None, "nullable": True, "meaning": "ids"},
    "shape": ["is_good", "ids"],
}
SCHEMA = {
    "table": "things",
    "made_by": "make_things",
    "meaning": "one row a thing",
    "columns": [
        {"name": "name", "dtype": "string", "unit": None, "nullable": False, "meaning": "its name"},
        {"name": "size_mm", "dtype": "number", "unit": "mm", "nullable": True, "meaning": "size"},
        {"name": "count", "nullable": True},
        "shape",
        {"name": "rows", "dtype": "integers", "unit": "px", "nullable": True, "meaning": "rows"},
        {"name": "values", "dtype": "numbers", "unit": None, "nullable": True, "meaning": "values"},
    ],
}


@pytest.fixture(autouse=True)
def things(tmp_path_factory, monkeypatch):
    """A test schema with every type of column."""
    folder = tmp_path_factory.mktemp("schemas") / "tables"
    folder.mkdir()
    (folder / "things.yaml").write_text(yaml.safe_dump(SCHEMA))
    (folder.parent / "columns.yaml").write_text(yaml.safe_dump(SHARED))
    monkeypatch.setattr(table_schemas, "SCHEMAS", folder.parent)
    forget_schemas()
    yield
    forget_schemas()


def forget_schemas():
    table_schemas.load_schema.cache_clear()
    table_schemas._shared_columns.cache_clear()


def one_row(**changes) -> pd.DataFrame:
    """Return one valid row of the table `things`, with some values changed."""
    row = {
        "name": "007",
        "size_mm": 1.5,
        "count": 3,
        "is_good": True,
        "ids": ["84", "085"],
        "rows": [1, 2],
        "values": [0.5, math.nan],
    }
    return pd.DataFrame([row | changes])


@pytest.mark.parametrize("suffix", [".csv", ".parquet"])
def test_a_table_survives_a_round_trip(tmp_path, suffix):
    path = tmp_path / f"things{suffix}"
    tables.write_table(one_row(), path, "things")
    row = tables.read_table(path, "things").iloc[0]
    assert row["name"] == "007"
    assert (row["size_mm"], row["count"], bool(row["is_good"])) == (1.5, 3, True)
    assert list(row["ids"]) == ["84", "085"]
    assert list(row["rows"]) == [1, 2]
    assert row["values"][0] == 0.5
    assert math.isnan(row["values"][1])


@pytest.mark.parametrize(
    ("text", "written"),
    [
        ("=cmd|' /C calc'!A0", "'=cmd|' /C calc'!A0"),
        ("@SUM(A1)", "'@SUM(A1)"),
        ("-2+3+cmd", "'-2+3+cmd"),
        ("'=1", "''=1"),
        ("-2.5", "-2.5"),
        ("it's = fine", "it's = fine"),
    ],
)
def test_text_that_looks_like_a_spreadsheet_formula_is_escaped_in_csv(tmp_path, text, written):
    path = tmp_path / "things.csv"
    tables.write_table(one_row(name=text), path, "things")
    with open(path, newline="") as stream:
        assert next(csv.DictReader(stream))["name"] == written
    assert tables.read_table(path, "things")["name"][0] == text
    # A table without a schema is escaped too, even in a column that mixes text and numbers.
    _header, text_line, _number_line = tables.csv_text(pd.DataFrame({"a": [text, 1]})).splitlines()
    assert text_line == written


def test_a_name_that_parquet_cannot_hold_is_named(tmp_path):
    latin_1_name = b"M\xfcller".decode(errors="surrogateescape")
    frame = one_row().assign(name=pd.Series([latin_1_name], dtype=object))
    with pytest.raises(InputError, match=r"M\\udcfcller.*UTF-8"):
        tables.write_table(frame, tmp_path / "things.parquet", "things")


@pytest.mark.parametrize("suffix", [".csv", ".parquet"])
def test_missing_values_stay_missing(tmp_path, suffix):
    path = tmp_path / f"things{suffix}"
    nothing = {"size_mm": None, "count": None, "is_good": None, "ids": [], "rows": [], "values": []}
    frame = pd.concat([one_row(), one_row(**nothing)], ignore_index=True)
    tables.write_table(frame, path, "things")
    row = tables.read_table(path, "things").iloc[1]
    assert row[["size_mm", "count", "is_good"]].isna().all()
    assert [list(row[name]) for name in ("ids", "rows", "values")] == [[], [], []]


@pytest.mark.parametrize("suffix", [".csv", ".parquet"])
def test_an_empty_table_keeps_its_columns(tmp_path, suffix):
    path = tmp_path / f"things{suffix}"
    tables.write_table(one_row().iloc[:0], path, "things")
    frame = tables.read_table(path, "things")
    assert len(frame) == 0
    assert list(frame.columns) == ["name", "size_mm", "count", "is_good", "ids", "rows", "values"]


@settings(max_examples=30)
@given(
    number=st.floats(allow_nan=False, allow_infinity=False),
    count=st.integers(-(2**62), 2**62),
    values=st.lists(st.floats(allow_nan=False, allow_infinity=False), min_size=1, max_size=4),
)
def test_numbers_come_back_exactly(tmp_path_factory, number, count, values):
    path = tmp_path_factory.mktemp("numbers") / "things.csv"
    tables.write_table(one_row(size_mm=number, count=count, values=values), path, "things")
    row = tables.read_table(path, "things").iloc[0]
    assert (row["size_mm"], row["count"], list(row["values"])) == (number, count, values)


def test_the_metadata_name_units_and_what_made_the_table(tmp_path):
    path = tmp_path / "things.csv"

    @step
    def make_things():
        tables.write_table(one_row(), path, "things")

    make_things()
    notes = json.loads((tmp_path / "things.csv-metadata.json").read_text())
    assert notes["made_by"]["script"] == "make_things"
    assert {c["name"]: c["unit"] for c in notes["columns"]}["size_mm"] == "mm"


@pytest.mark.parametrize(
    ("frame", "phrase"),
    [
        (one_row().drop(columns="count"), r"lacks the columns \['count'\]"),
        (one_row().assign(extra=1), r"unknown columns \['extra'\]"),
        (one_row(count="three"), "column count .* isn't a valid integer"),
        (one_row(size_mm="wide"), "column size_mm .* isn't a valid number"),
        (one_row(name=None), "column name .* lacks 1 values"),
    ],
)
def test_a_table_that_breaks_its_schema_is_not_written(tmp_path, frame, phrase):
    with pytest.raises(InputError, match=phrase) as refusal:
        tables.write_table(frame, tmp_path / "things.csv", "things")
    assert SCHEMA["made_by"] in str(refusal.value)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    "content",
    [
        pytest.param(None, id="no file"),
        pytest.param(b"", id="empty"),
        pytest.param(b"name,size_mm\n1,2,3,4,5\n", id="more values than columns"),
        pytest.param(b"name\nx\n", id="missing columns"),
        pytest.param(b"\xff\xfe\x00", id="not UTF-8"),
        pytest.param(b"PAR1 torn", id="truncated Parquet"),
    ],
)
@pytest.mark.parametrize("suffix", [".csv", ".parquet"])
def test_a_table_that_can_not_be_read_is_one_sentence(tmp_path, content, suffix):
    path = tmp_path / f"things{suffix}"
    if content is not None:
        path.write_bytes(content)
    with pytest.raises(InputError) as refusal:
        tables.read_table(path, "things")
    assert "things" in str(refusal.value)
    assert "\n" not in str(refusal.value)


@pytest.mark.parametrize("rows", ["1 x", "1.5"])
def test_a_non_integer_in_a_list_of_integers_is_refused_with_the_columns_name(tmp_path, rows):
    path = tmp_path / "things.csv"
    tables.write_table(one_row(), path, "things")
    # In CSV, the value [1, 2] of the column "rows" is written as "1 2".
    path.write_text(path.read_text().replace("1 2", rows))
    with pytest.raises(InputError, match="rows"):
        tables.read_table(path, "things")


@pytest.fixture
def shipped(root, monkeypatch) -> dict[str, TableSchema]:
    """Return the project's own schemas by table."""
    monkeypatch.setattr(table_schemas, "SCHEMAS", root / "workflow" / "schemas")
    forget_schemas()
    return {table: table_schemas.load_schema(table) for table in table_schemas.schema_paths()}


def test_each_shipped_schema_is_well_formed(root, shipped):
    step_files = [*root.glob("scripts/**/*.py"), *root.glob("workflow/**/*.py")]
    makers = {"a person", *(path.stem for path in step_files)}
    column_types = typing.get_args(table_schemas.ColumnType)
    assert shipped
    for table, schema in shipped.items():
        assert schema.table == table
        assert set(re.split(r", | or ", schema.made_by)) <= makers, table
        assert schema.meaning
        names = [column.name for column in schema.columns]
        assert len(set(names)) == len(names), table
        for column in schema.columns:
            assert column.dtype in column_types, (table, column)
            assert column.meaning, (table, column)


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"columns": [{"name": "a", "dtype": "number", "units": "mm"}]}, "'units'.*'unit'"),
        ({"columns": [{"name": "a", "dtype": "numbre", "meaning": "b"}]}, "mean 'number'"),
        ({"columns": [{"dtype": "number", "meaning": "b"}]}, "lacks the key 'name'"),
        ({"columns": ["not_shared"]}, "column not_shared in .* lacks the key 'dtype'"),
        ({"madeby": "a rule"}, "'madeby'.*'made_by'"),
    ],
)
def test_a_mistake_in_a_schema_is_named(changes, message):
    table_schemas.schema_paths()["things"].write_text(yaml.safe_dump(SCHEMA | changes))
    with pytest.raises(InputError, match=message) as error:
        table_schemas.load_schema("things")
    assert "things.yaml" in str(error.value)


def test_a_misspelled_table_gets_the_closest_name():
    with pytest.raises(InputError, match="'things', the closest"):
        table_schemas.load_schema("thing")


UNIT_BY_SUFFIX = {
    "_mm": "mm",
    "_hu": "HU",
    "_vox": "voxel",
    "_s": "s",
    "_mb": "MB",
    "_deg": "degree",
}


def test_a_unit_in_a_columns_name_is_the_unit_of_its_schema(shipped):
    for table, schema in shipped.items():
        for column in schema.columns:
            for suffix, unit in UNIT_BY_SUFFIX.items():
                if column.name.endswith(suffix):
                    assert column.unit == unit, (table, column.name)
