"""Add to each case what the spreadsheets next to the images say about it."""

from collections.abc import Mapping, Sequence
from itertools import combinations, product

import pandas as pd

from quorum.folders.facts import Fact, joined
from quorum.folders.file_table import FileRow, FileTable, FolderQuery
from quorum.folders.parsers.spreadsheets import column_name
from quorum.folders.settings import FolderSettings, OpenQuestionError
from quorum.folders.tables import columns
from quorum.folders.tables.cells import CONFLICT, is_missing, spelling_key
from quorum.folders.tables.columns import find_column, find_columns, standard_columns
from quorum.folders.tables.labels import find_findings
from quorum.folders.tables.table_join import Join, find_join, join_line

_FIELD_OF = {"patient": "patient", "class": "category", "part": "part", "site": "site"}
_USEFUL_COLUMNS = (
    "class",
    *columns.PATIENT_COLUMNS,
    *columns.PART_COLUMNS,
    *columns.SITE_COLUMNS,
    *columns.CLINICAL_COLUMNS,
)
_TABLE_SUFFIXES = (".csv", ".tsv", ".xlsx", ".xls", ".ods")


def fill_from_tables(cases: Mapping[str, FileRow], table: FileTable, query: FolderQuery) -> None:
    """Fill the empty fields of each case's first row from the spreadsheets that can be joined.

    The cases also get the clinical columns or, if they have nothing to learn yet, all columns.

    Raises:
        InputError: If a join is unclear, or two spreadsheets give a case different labels.
    """
    settings = query.settings
    has_targets = table.with_role("mask") or any(row.category for row in cases.values())
    needs_cells = bool(settings.class_column or settings.findings or not has_targets)
    has_patients = any(row.patient for row in cases.values())
    joins: dict[str, Join] = {}
    for file in query.spreadsheets:
        is_useful = needs_cells or find_column(file.columns, _USEFUL_COLUMNS)
        if file.name in table.listed_in or not is_useful:
            continue
        sheet = file.read()
        needs_classes = not (has_targets or table.listed_in or joins)
        join = find_join(cases, file, sheet, settings, needs_classes=needs_classes)
        if join is None:
            continue
        joins[file.name] = join
        column_of = _field_columns(sheet, join)
        others = [name for name in sheet if name not in (join.column, *column_of.values())]
        kept = others if needs_cells else find_columns(others, columns.CLINICAL_COLUMNS)
        if table.has_dicom:
            table.private_columns.update(kept)
        if has_patients:
            column_of.pop("patient", None)
        elif "patient" in column_of:
            table.patient_origin = f"the column {column_of['patient']} of {file.name}"
        for name, cells in join.cells.items():
            _fill_row(cases[name], cells, column_of, kept)

    for pair in combinations(joins.items(), 2):
        _require_same_labels(dict(pair), settings)
    table.table_facts += [join.fact for join in joins.values()]
    table.table_facts += _unused_tables([*table.listed_in, *joins], query)


def _field_columns(sheet: pd.DataFrame, join: Join) -> dict[str, str]:
    """Return the `standard_columns`. What names the cases' groups may stand in for the patient."""
    column_of = standard_columns(sheet)
    if join.is_by_group:
        return {"patient": join.column} | column_of
    return {meaning: name for meaning, name in column_of.items() if name != join.column}


def _fill_row(
    row: FileRow, cells: Mapping[str, str], column_of: Mapping[str, str], kept: Sequence[str]
) -> None:
    earlier = row.cells or {}
    row.cells = {**earlier, **{name: earlier.get(name) or cells[name] for name in kept}}
    for meaning, column in column_of.items():
        # Conflicting classes are counted later, with the other cells that hold no class.
        if cells[column] != CONFLICT or meaning == "class":
            field = _FIELD_OF[meaning]
            setattr(row, field, getattr(row, field) or cells[column])


def _require_same_labels(pair: Mapping[str, Join], settings: FolderSettings) -> None:
    """Raise an `InputError` if two tables, given by their names, differ in a class or finding."""
    first, second = (join.cells for join in pair.values())
    cases = [name for name in first if name in second]
    names = [name for name in first[cases[0]] if name in second[cases[0]]] if cases else []
    shared = {name: [first[case][name] for case in cases] for name in names}
    learned = [*find_columns(shared, columns.CLASS_COLUMNS), *find_findings(shared)]
    learned += shared.keys() & {column_name(settings.class_column or "class")}
    for column, case in product(learned, cases):
        cells = (first[case][column], second[case][column])
        if len({spelling_key(cell) for cell in cells if not is_missing(cell)}) > 1:
            raise OpenQuestionError(
                f"{' and '.join(pair)} disagree: the {column} of {case} is {' or '.join(cells)}",
                "to be told which table to ignore",
                *(join_line(name, None, settings) for name in pair),
            )


def _unused_tables(used_names: Sequence[str], query: FolderQuery) -> list[Fact]:
    used = {file.path.name for file in query.spreadsheets if file.name in used_names}
    paths = (path for path in query.paths if path.lower().endswith(_TABLE_SUFFIXES))
    unused = [path for path in paths if "/" not in path and path not in used]
    reason = "a table must name most cases, and have a column that Quorum uses; see `join_by`"
    return [Fact("unused tables", joined(unused), reason)] if unused else []
