"""Join the tables that a user passes with a flag, as those in a folder are joined."""

import os
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path

import pandas as pd

from quorum.cases.case import FolderCase
from quorum.cases.settings import UnclearJoinError
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.folders.door import Given
from quorum.folders.file_table import FileRow
from quorum.folders.tables.identifiers import Cases, Key, Names
from quorum.folders.tables.table_join import Join, find_join
from quorum.spreadsheets.cells import CONFLICT
from quorum.spreadsheets.reading import StatedEncoding, column_name, read_user_table


def case_rows(cases: Iterable[FolderCase], root: Path, *, has_patients: bool) -> dict[str, FileRow]:
    """Return what a table may call each case. Unless it `has_patients`, these were only assumed."""

    def to_row(case: FolderCase) -> FileRow:
        # A mask's path names its reader rather than its case.
        path = case.name
        if case.images:
            path = (
                case.series_files[0][0] if case.is_series else os.path.relpath(case.images[0], root)
            )
        series = case.images[0] if case.is_series else ""
        patient = case.patient if has_patients else ""
        return FileRow(path, "image", case.name, patient, series=series)

    return {case.name: to_row(case) for case in cases}


def join_subgroups(cases: Cases, path: Path, given: Given) -> pd.DataFrame:
    """Return the other columns of a table with a row per case or patient.

    Raises:
        InputError: If it can't be read, its join is unclear, or its rows for a case differ.
    """
    table = read_user_table(path, [], ["case"], StatedEncoding.of_flag(given.settings.encoding))
    join = _join_given(cases, path, table.fillna("").rename(columns=column_name), given)
    LOG.info("table: %s is joined by %s: %s", path.name, join, join.extent)
    for cells in join.cells.values():
        if CONFLICT in cells.values():
            raise InputError(
                f"the table of subgroups {path} has several lines for {cells[join.column]}",
                "one line per case",
                "remove the extra lines",
            )
    if num_unlisted := len(cases) - len(join.cells):
        LOG.warning(
            "warning: the table of subgroups lacks %d of the cases, so these belong to none of "
            "its subgroups",
            num_unlisted,
        )
    rows = {case: join.cells[case] for case in cases if case in join.cells}
    columns = pd.DataFrame.from_dict(rows, orient="index")[join.other_columns]
    return columns.rename(columns={column_name(name): name for name in table})


def cases_named(cases: Cases, cells: pd.Series, root: Path) -> dict[int, list[str]]:
    """Return the cases that each line's cell may mean: by their name, or else by a file or series.

    It is for a table with several rows per case, each of which may spell it in another way.
    """
    paths = {name: (root / row.path).absolute() for name, row in cases.items()}
    images = {name: path.parent if cases[name].series else path for name, path in paths.items()}
    places = (
        Names("case", {name: name for name in cases}),
        Names("series", {name: row.series for name, row in cases.items()}),
        Names("path", {name: path.as_posix() for name, path in images.items()}),
        Names("file name", {name: path.name for name, path in images.items()}),
    )
    of_lines = Names("", cells.to_dict())
    named: dict[int, list[str]] = {}
    for place in places:
        by_line = defaultdict(list)
        for case, lines in Key(of_lines, place).lines.items():
            for line in lines:
                by_line[line].append(case)
        named = by_line | named
    # Two cases may differ only in their letter case.
    return dict(named) | {line: [cell] for line, cell in of_lines.texts.items() if cell in cases}


def _join_given(cases: Cases, path: Path, table: pd.DataFrame, given: Given) -> Join:
    if path.parent.resolve() == given.root.resolve() and not given.table:
        return find_join(cases, path.name, table, given.settings, is_given=True)
    # The setting `join_by` is about the tables in the folder.
    try:
        settings = given.settings.replace(join_by=None)
        return find_join(cases, path.name, table, settings, is_given=True)
    except UnclearJoinError as question:
        raise InputError(
            question.what,
            f"a column with the cases' names, such as {min(cases, default='those of the masks')}, "
            "or with their patients' if the data name these",
            f"head that column of {path} `case` or `patient`, and write the whole names into it",
        ) from None
