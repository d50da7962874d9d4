"""Add to each case what the spreadsheets next to the images say about it."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations, product
from typing import TypeAlias

from quorum.core.errors import InputError
from quorum.folders.facts import Fact, joined
from quorum.folders.file_table import FileRow, FileTable, FolderQuery
from quorum.folders.parsers.spreadsheets import Spreadsheet, column_name
from quorum.folders.settings import FolderSettings, OpenQuestionError
from quorum.folders.tables import columns
from quorum.folders.tables.cells import CONFLICT, is_missing, read_marks, spelling_key
from quorum.folders.tables.columns import find_column, find_columns, standard_columns
from quorum.folders.tables.identifiers import Cases, Lines, list_matches
from quorum.folders.tables.labels import label_columns
from quorum.folders.tables.table_join import Join, find_joins, join_line

_Cells: TypeAlias = dict[str, dict[str, str]]
"""The cells of each case, by the names of the case and the column."""

_FIELD_OF = {"patient": "patient", "class": "category", "part": "part", "site": "site"}
_USEFUL_COLUMNS = (
    "class",
    *columns.PATIENT_COLUMNS,
    *columns.PART_COLUMNS,
    *columns.SITE_COLUMNS,
    *columns.HOSPITAL_NUMBER_COLUMNS,
    *columns.CLINICAL_COLUMNS,
)
_TABLE_SUFFIXES = (".csv", ".tsv", ".xlsx", ".xls", ".ods")


def fill_from_tables(cases: Cases, table: FileTable, query: FolderQuery) -> _Cells:
    """Fill the empty fields of each case's first row from the spreadsheets that can be joined.

    The cases also get the clinical columns or, if they have nothing to learn yet, all columns.

    Returns:
        Each case's cells in the user's own columns, also those that it doesn't get.

    Raises:
        InputError: If a join is unclear, or the rows that a case gets have different labels.
    """
    settings = query.settings
    has_targets = table.with_role("mask") or any(row.category for row in cases.values())
    needs_cells = bool(settings.class_column or settings.findings or not has_targets)
    has_patients = any(row.patient for row in cases.values())
    files = [file for file in query.spreadsheets if file.name not in table.listed_in]
    files = [file for file in files if needs_cells or _is_useful(file, settings)]
    needs_classes = not (has_targets or table.listed_in)
    own_cells = {name: dict(row.cells) for name, row in cases.items() if row.cells}
    cells_by_table: dict[str, _Cells] = {}
    for join in find_joins(cases, files, settings, needs_classes=needs_classes):
        column_of = _field_columns(join, settings)
        key = join.key.column.name
        others = [name for name in join.table if name not in (key, *column_of.values())]
        kept = others if needs_cells else find_columns(others, columns.CLINICAL_COLUMNS)
        if table.has_dicom:
            table.private_columns.update(kept)
        is_chosen = settings.patient_column and column_name(settings.patient_column) in join.table
        if has_patients and not is_chosen:
            column_of.pop("patient", None)
        elif "patient" in column_of:
            table.patient_origin = f"the column {column_of['patient']} of {join.name}"
        used = {name: join.table[name].tolist() for name in join.table if name in (*kept, "class")}
        labels = label_columns(used, settings)
        table.table_facts += [join.fact, *_check_rows(join, labels, settings)]
        cells_by_table[join.name] = _merge_rows(join)
        for name, cells in cells_by_table[join.name].items():
            if is_chosen:
                cases[name].patient = ""
            _fill_row(cases[name], cells, column_of, kept)
            own_cells.setdefault(name, {}).update({column: cells[column] for column in others})

    for pair in combinations(cells_by_table.items(), 2):
        _require_same_labels(dict(pair), settings)
    table.table_facts += _unused_tables([*table.listed_in, *cells_by_table], query)
    return own_cells


def _is_useful(file: Spreadsheet, settings: FolderSettings) -> bool:
    """Return whether a table has something to add to cases that already have masks or classes."""
    if settings.patient_column and column_name(settings.patient_column) in file.columns:
        return True
    # Beside the ID that names the cases, a second one may name their patients.
    ids = find_columns(file.columns, columns.ID_COLUMNS + columns.IMAGE_COLUMNS)
    return len(ids) > 1 or bool(find_column(file.columns, _USEFUL_COLUMNS))


def _field_columns(join: Join, settings: FolderSettings) -> dict[str, str]:
    """Return the `standard_columns`. What names the cases' groups may stand in for the patient."""
    column_of = standard_columns(join.table, settings.patient_column)
    key = join.key.column.name
    if join.key.identifiers.is_group:
        return {"patient": key} | column_of
    return {meaning: name for meaning, name in column_of.items() if name != key}


def _check_rows(join: Join, labels: Sequence[str], settings: FolderSettings) -> Iterator[Fact]:
    """Ask which row is whose if images share rows with different labels; warn if one has them."""
    label_of = {line: tuple(cells) for line, *cells in join.table[list(labels)].itertuples()}

    def differ(lines: Lines) -> bool:
        spellings = {label_of[line] for line in lines}
        return (
            len(spellings) > 1 and len({tuple(map(spelling_key, cells)) for cells in spellings}) > 1
        )

    num_cases = Counter(join.lines.values())
    differing = set(filter(differ, num_cases))
    names = [name for name, lines in join.lines.items() if lines in differing]
    if not names:
        return
    answers: dict[str, str] = {}
    for match in list_matches(join.key.cases, join.table.drop(columns=labels)):
        narrowed = [
            lines & match.lines.get(name, frozenset()) for name, lines in join.lines.items()
        ]
        if 2 * sum(map(bool, narrowed)) > len(narrowed) and not any(map(differ, narrowed)):
            answers.setdefault(match.column.name, join_line(join.name, [join.key, match], settings))
    shared = [name for name in names if num_cases[join.lines[name]] > 1]
    name = (shared or names)[0]
    what = (
        f"{len(names)} cases have several rows in {join.name} that differ in {joined(labels)}, "
        f"such as {name} in the lines {joined(map(str, sorted(join.lines[name])))}"
    )
    if answers:
        raise OpenQuestionError(what, "to be told which row is whose", *answers.values())
    fix = "keep one row for each patient, or add a column image with each row's file"
    if shared:
        raise InputError(what, "one label for each image", fix)
    yield Fact("warning", what, f"labels that disagree are unknown; {fix}")


def _merge_rows(join: Join) -> _Cells:
    """Return each case's cells, in the table's order. Where rows disagree, it is `CONFLICT`."""
    rows = join.table.to_dict("index")
    # Among yes and no, a blank is an answer too.
    has_answers = {name for name in join.table if read_marks(join.table[name].unique())}

    def merge(lines: Lines, column: str) -> str:
        cells = list(dict.fromkeys(rows[line][column] for line in sorted(lines)))
        if len(cells) == 1 or column == join.key.column.name:
            return str(cells[0])
        stated = [cell for cell in cells if cell or column in has_answers] or [""]
        return CONFLICT if len(set(map(spelling_key, stated))) > 1 else str(stated[0])

    merged = {lines: rows[min(lines)] for lines in join.lines.values()}
    for lines in merged:
        if len(lines) > 1:
            merged[lines] = {name: merge(lines, name) for name in join.table}
    in_order = sorted(join.lines, key=lambda name: min(join.lines[name]))
    return {name: merged[join.lines[name]] for name in in_order}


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


def _require_same_labels(pair: Mapping[str, _Cells], settings: FolderSettings) -> None:
    """Raise an `InputError` if two tables, given by their names, differ in a class or finding."""
    first, second = pair.values()
    cases = [name for name in first if name in second]
    names = [name for name in first[cases[0]] if name in second[cases[0]]] if cases else []
    shared = {name: [first[case][name] for case in cases] for name in names}
    # Where a table only ticks its findings, a blank says no.
    ticked = [name for name in names if _is_ticked(first, name) and _is_ticked(second, name)]
    for column, case in product(label_columns(shared, settings), cases):
        cells = (first[case][column], second[case][column])
        stated = {spelling_key(cell) for cell in cells if not is_missing(cell)}
        if len(stated) > 1 or (column in ticked and any(cells) and not all(cells)):
            raise OpenQuestionError(
                f"{' and '.join(pair)} disagree: the {column} of {case} is "
                + " or ".join(cell or "blank" for cell in cells),
                "to be told which table to ignore",
                *(join_line(name, [], settings) for name in pair),
            )


def _is_ticked(cells: _Cells, column: str) -> bool:
    marks = read_marks(row[column] for row in cells.values()) or {}
    return set(marks.values()) == {"positive", "blank"}


def _unused_tables(used_names: Sequence[str], query: FolderQuery) -> list[Fact]:
    used = {file.path.name for file in query.spreadsheets if file.name in used_names}
    paths = (path for path in query.paths if path.lower().endswith(_TABLE_SUFFIXES))
    unused = [path for path in paths if "/" not in path and path not in used]
    reason = "a table must name most cases, and have a column that Quorum uses; see `join_by`"
    return [Fact("unused tables", joined(unused), reason)] if unused else []
