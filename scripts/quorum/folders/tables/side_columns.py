"""The side of the body that a table's rows, its columns, or the whole table are about."""

import functools
import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass

import pandas as pd

from quorum.folders.sides import sides_in, sides_of_images
from quorum.folders.tables.identifiers import Cases, Key, LinesByCase, Names
from quorum.spreadsheets.cells import is_missing
from quorum.spreadsheets.columns import find_column, find_columns

SIDE = "side"

_SIDE_COLUMNS = ("(image|study)?(side|eye|laterality|lat)(id|code)?", "seite|auge|lr|rl|odos")
_HANDEDNESS_COLUMNS = (".*handed.*|hand|.*dominan.*",)
_NUM_SAMPLED_CELLS = 200


@dataclass(frozen=True, eq=False)
class SideKey(Key):
    """Gives a case all rows but those about its other side. An empty name stands for any side."""

    @functools.cached_property
    def lines(self) -> LinesByCase:
        """The lines that each case's side allows."""
        of_line, of_case = self.cells.texts, self.names.texts
        allowed = {
            side: frozenset(line for line in of_line if not side or of_line[line] in ("", side))
            for side in set(of_case.values())
        }
        return {case: allowed[side] for case, side in of_case.items()}


def mentions_sides(name: str, table: pd.DataFrame) -> bool:
    """Return whether a table's name, its headers or its cells may name sides."""
    return bool(sides_in([name]) or sides_of_headers(table.columns) or _side_columns(table))


def sides_of_cases(cases: Cases) -> dict[str, str]:
    """Return `sides_of_images` by the cases' names."""
    return dict(zip(cases, sides_of_images(cases.values()), strict=True))


def side_keys(cases: Cases, table: pd.DataFrame) -> Iterator[SideKey]:
    """Yield a key for each column that names sides, if any case has a side."""
    names = _side_columns(table)
    of_case = sides_of_cases(cases) if names else {}
    for column in names if any(of_case.values()) else ():
        side_of = sides_in(table[column])
        of_line = {line: side_of.get(cell, "") for line, cell in table[column].items()}
        yield SideKey(Names(column, of_line, SIDE), Names(SIDE, of_case))


def side_doubt(key: SideKey, table: pd.DataFrame, lines: LinesByCase, cases: Cases) -> str:
    """Return why some case's `lines` may be about its other side; empty if none is."""
    column, side_of = key.cells.source, key.names.texts
    for case, own in lines.items():
        if foreign := own - key.lines[case]:
            cell = table[column][min(foreign)]
            return (
                f"line {min(foreign)} has {cell} in the column {column}, but the side of "
                f"{cases[case].path} is {side_of[case]} (if the rows hold for both sides, remove "
                "that column)"
            )
    if any(key.cells.texts.values()):
        return ""
    # Codes such as 1 and 2 must at least stand for one side each.
    cells = table[column].to_dict()
    pairs = {(cells[line], side_of[case]) for case, own in lines.items() for line in own}
    known = [(cell, side) for cell, side in pairs if side and cell.isdecimal()]
    if any(len(set(values)) < len(known) for values in zip(*known, strict=True)):
        return f"the numbers in the column {column} don't fit the images' sides; write L and R"
    return ""


def sides_of_headers(headers: Collection[str]) -> Mapping[str, str]:
    """Return the side of each column such as `glaucoma_OD`. A lone `OS` is the overall survival."""
    side_of = sides_in(headers)
    if len(set(side_of.values())) > 1:
        return side_of
    return {name: side for name, side in side_of.items() if re.search("left|right", name)}


def _side_columns(table: pd.DataFrame) -> list[str]:
    def has_sides(column: pd.Series) -> bool:
        cells = [cell for cell in column.unique()[:_NUM_SAMPLED_CELLS] if not is_missing(cell)]
        counts = column[column.isin(cells)].value_counts()
        return bool(2 * counts[list(sides_in(cells))].sum() > counts.sum())

    named = find_columns(table, _SIDE_COLUMNS)
    others = (name for name in table if not find_column([name], _HANDEDNESS_COLUMNS))
    return [name for name in others if name in named or has_sides(table[name])]
