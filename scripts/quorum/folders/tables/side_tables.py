"""Add to each case what the spreadsheets next to the images say about it."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations, product

from quorum.cases.outlines import file_of
from quorum.cases.settings import FolderSettings, OpenQuestionError
from quorum.core.facts import Fact, joined
from quorum.folders.file_table import (
    CONFLICTING_CLASS,
    FileRow,
    FileTable,
    FolderQuery,
    may_be_dicom,
)
from quorum.folders.sides import read_lateralities
from quorum.folders.tables.identifiers import Cases
from quorum.folders.tables.labels import assign_labels
from quorum.folders.tables.side_columns import mentions_sides
from quorum.folders.tables.table_join import (
    Join,
    check_class_join,
    check_side_join,
    find_join,
    join_line,
)
from quorum.names.files import PART_NAME
from quorum.names.spellings import spelling_key
from quorum.spreadsheets import columns
from quorum.spreadsheets.cells import CONFLICT, is_missing, merge_cells, read_marks
from quorum.spreadsheets.columns import find_column, find_columns, standard_columns
from quorum.spreadsheets.reading import Spreadsheet, column_name

_FIELD_OF = {"patient": "patient", "class": "category", "part": "part", "site": "site"}
_USEFUL_COLUMNS = (
    "class",
    "mask(path|file)?",
    *columns.PATIENT_COLUMNS,
    *columns.PART_COLUMNS,
    *columns.SITE_COLUMNS,
    *columns.HOSPITAL_NUMBER_COLUMNS,
    *columns.CLINICAL_COLUMNS,
)
_TABLE_SUFFIXES = (".csv", ".tsv", ".xlsx", ".xls", ".ods")


def fill_from_tables(
    cases: Cases, table: FileTable, query: FolderQuery
) -> dict[str, dict[str, str]]:
    """Fill the empty fields of each case's first row from the spreadsheets, and assign labels.

    The cases also get the clinical columns or, if they have nothing to learn yet, all columns.

    Returns:
        Each case's cells in the user's own columns, also those that it doesn't get.

    Raises:
        InputError: If a join is unclear, or two tables give a case different labels.
    """
    settings = query.settings.replace(join_by=table.join_by | (query.settings.join_by or {}))
    has_targets = table.with_role("mask") or any(row.category for row in cases.values())
    needs_cells = bool(settings.class_column or settings.findings or not has_targets)
    lacks_classes = not all(row.category for row in cases.values())
    has_path_classes = not table.listed_in and any(row.category for row in cases.values())
    has_patients = any(row.patient for row in cases.values())
    files = [file for file in query.spreadsheets if file.name not in table.listed_in]
    files = [file for file in files if _is_useful(file, settings, needs_cells=needs_cells)]
    if query.trusts_patient_ids:
        # A public collection comes with its download's lists of files, which add nothing.
        files = [file for file in files if file.name in (settings.join_by or {})]
    has_dicom = any(may_be_dicom(row.path) for row in cases.values())
    if has_dicom and any(mentions_sides(file.name, file.read()) for file in files):
        read_lateralities(cases.values(), query.root)
    own_cells = {name: dict(row.cells) for name, row in cases.items() if row.cells}
    joins = []
    for join in _join_each(cases, files, settings):
        joins.append(join)
        column_of = _field_columns(join)
        others = [name for name in join.table if name in join.other_columns + join.labels]
        others = [name for name in others if name not in column_of.values()]
        kept = others if needs_cells else find_columns(others, columns.CLINICAL_COLUMNS)
        if needs_cells and join.name not in table.join_by:
            check_side_join(join)
        if has_path_classes and not (settings.class_column or settings.findings):
            _exclude_contradicted(join)
        if table.has_dicom:
            table.private_columns.update(kept)
        is_chosen = column_name(settings.patient_column or "") == column_of.get("patient")
        _add_patient_ids(join, column_of.get("patient", ""))
        if settings.patient or settings.patient_folder or (has_patients and not is_chosen):
            column_of.pop("patient", None)
        elif "patient" in column_of:
            table.has_patient_column = True
            table.patient_origin = f"the column {column_of['patient']} of {join.name}"
        table.table_facts += [join.fact, *_label_facts(join, [*kept, "class"])]
        for name, cells in join.cells.items():
            if is_chosen and "patient" in column_of:
                cases[name].patient = ""
            _fill_row(cases[name], cells, column_of, kept)
            own_cells.setdefault(name, {}).update({column: cells[column] for column in others})

    for first, second in combinations(joins, 2):
        _require_same_labels(first, second)
    _fill_parts(joins)
    table.table_facts += _unused_tables(joins, table, query)
    targets = assign_labels(list(cases.values()), table, query.settings)
    if lacks_classes and not targets:
        targets = ["class"]
    for join in joins:
        # A format such as BIDS defines what its table's rows are about.
        if join.name not in table.join_by and join.table.columns.isin(targets).any():
            check_class_join(join)
    return own_cells


def _is_useful(file: Spreadsheet, settings: FolderSettings, *, needs_cells: bool) -> bool:
    """Return whether a table may add something. If the cases need cells, any column may."""
    if len(file.columns) < 2:
        return False
    if (
        needs_cells
        or file.name in (settings.join_by or {})
        or find_column(file.columns, _USEFUL_COLUMNS)
    ):
        return True
    if settings.patient_column and column_name(settings.patient_column) in file.columns:
        return True
    # Beside the ID that names the cases, a second one may name their patients.
    ids = find_columns(file.columns, columns.KEY_COLUMNS)
    if len(ids) != 1:
        return len(set(ids) - {"name"}) > 1
    return any(
        columns.repeats_like_an_id(cells) for _, cells in file.read().drop(columns=ids).items()
    )


def _join_each(
    cases: Cases, files: Sequence[Spreadsheet], settings: FolderSettings
) -> Iterator[Join]:
    """Yield each table's join. Questions wait, as another table may yet name the patients."""
    pending = sorted(files, key=lambda file: bool(find_column(file.columns, columns.CLASS_COLUMNS)))
    while pending:
        questions = {}
        for file in pending:
            try:
                yield find_join(cases, file.name, file.read(), settings)
            except OpenQuestionError as question:
                questions[file] = question
        if len(questions) == len(pending):
            raise max(questions.values(), key=lambda question: len(question.answers) > 1)
        pending = list(questions)


def _field_columns(join: Join) -> dict[str, str]:
    """Return the `standard_columns`. A key that several cases share stands in for the patient."""
    column_of = standard_columns(join.table, join.settings.patient_column)
    key = join.keys[0]
    num_names = len({key.lines[case] for case in join.lines})
    if num_names < len(join.lines) and not find_column([join.column], columns.IMAGE_COLUMNS):
        return {"patient": join.column} | column_of
    if str(key.names) in ("file name", "case"):
        return {meaning: name for meaning, name in column_of.items() if name != join.column}
    return column_of


def _add_patient_ids(join: Join, column: str) -> None:
    """Keep what a column of patients says, even if the cases have their patients already."""
    if find_column([column], columns.PERSON_COLUMNS):
        site_column = _field_columns(join).get("site", "")
        for case, cells in join.cells.items():
            if not is_missing(cells[column]):
                # Each site may number its patients anew.
                text = f"{cells.get(site_column, '')} {cells[column]}"
                join.cases[case].patient_ids[f"the column {column}"] = text


def _exclude_contradicted(join: Join) -> None:
    """Exclude the cases to which a table gives another of the paths' classes than their path."""
    in_paths = {spelling_key(row.category) for row in join.cases.values()}
    for column in find_columns(join.labels, columns.CLASS_COLUMNS):
        written = {spelling_key(cell) for cell in set(join.table[column]) if not is_missing(cell)}
        # Other words, or further grades, divide the cases in another way.
        shared = written & in_paths if column == "class" or written <= in_paths else set()
        for case, cells in join.cells.items():
            row, cell = join.cases[case], cells[column]
            is_comparable = row.category and not row.reason and spelling_key(cell) in shared
            if is_comparable and merge_cells([row.category, cell]) == CONFLICT:
                row.reason = CONFLICTING_CLASS
                row.detail = f"its class is {row.category} in its path, but {cell} in {join.name}"


def _label_facts(join: Join, used: Sequence[str]) -> Iterator[Fact]:
    labels = join.labels
    if unused := [column for column in labels if column not in used]:
        what = (
            f"the labels {joined(unused)} in {join.name} aren't used, because the cases have other "
            "labels"
        )
        has_classes = any(row.category for row in join.cases.values())
        advice = (
            f"to learn them, add `class_column: {unused[0]}` to quorum.yaml, or list them there "
            "as `findings`"
        )
        yield Fact("warning" if has_classes else "unused labels", what, advice)
    names = [case for case, cells in join.cells.items() if CONFLICT in map(cells.get, labels)]
    if names and not unused:
        what = f"{len(names)} cases have several rows in {join.name} with different labels"
        yield Fact(
            "warning", f"{what}, such as {names[0]}", "labels that disagree are treated as unknown"
        )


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


def _fill_parts(joins: Sequence[Join]) -> None:
    """Take the cases' parts from tables such as train.csv and test.csv, if these share no case."""
    part_of = {join: names[-1] for join in joins if (names := PART_NAME.findall(join.name))}
    cases = [case for join in part_of for case in join.lines]
    if len(part_of) > 1 and len(set(cases)) == len(cases):
        for join, part in part_of.items():
            for case in join.lines:
                join.cases[case].part = join.cases[case].part or part


def _require_same_labels(first: Join, second: Join) -> None:
    pair = (first, second)
    labels = [name for name in first.labels if name in second.labels]
    # Where two readers each only tick their findings, a blank says no.
    ticked = [name for name in labels if all(_is_ticked(join, name) for join in pair)]
    for column, case in product(labels, sorted(first.lines.keys() & second.lines.keys())):
        cells = [join.cells[case][column] for join in pair]
        if merge_cells(cells) == CONFLICT or (column in ticked and any(cells) != all(cells)):
            raise OpenQuestionError(
                f"the tables {first.name} and {second.name} disagree: the {column} of {case} is "
                + " or ".join(cell or "blank" for cell in cells),
                "tables that agree, or to be told which table to ignore (null means that a table "
                "is ignored)",
                *(join_line(join.name, None, join.settings) for join in pair),
            )


def _is_ticked(join: Join, column: str) -> bool:
    return set((read_marks(join.table[column]) or {}).values()) == {"positive", "blank"}


def _unused_tables(joins: Sequence[Join], table: FileTable, query: FolderQuery) -> Iterator[Fact]:
    used = {*table.listed_in, *(join.name for join in joins)}
    used |= {file.path.name for file in query.spreadsheets if file.name in used}
    used |= {file_of(row.path) for row in table.with_role("mask")}
    paths = (path for path in query.paths if path.lower().endswith(_TABLE_SUFFIXES))
    if unused := [path for path in paths if path not in used]:
        advice = (
            "a CSV or .xlsx directly in the data folder can be used with `join_by` or "
            "`class_column` in quorum.yaml"
        )
        yield Fact("unused tables", f"{len(unused)}, such as {joined(unused)}", advice)
