"""What the cells of a spreadsheet mean, as people type them."""

import math
import re
from collections.abc import Collection, Iterable, Sequence
from typing import Literal, TypeAlias

import pandas as pd

from quorum.cases.case import CaseLabel
from quorum.names.spellings import plain_number, spelling_key, usual_spellings

Mark: TypeAlias = Literal["positive", "negative", "unknown", "blank", "-1"]
"""What a cell says about a finding. The meaning of the last two depends on its column."""

CONFLICT = "rows disagree"
"""Stands for a cell if a table has several different ones for the same case."""

# `None` isn't among them: it often means that there is no finding.
_MISSING = re.compile(
    r"|n[/.]?a\.?|<na>|nan|null|\?+|[-\N{EN DASH}\N{EM DASH}.]+|unknown|missing|pending|tbd"
    rf"|not (available|applicable|known)|#(n/a|nv|[\w/]+[!?])|{CONFLICT}",
    re.IGNORECASE,
)
_MARKS: dict[str, Mark] = {
    **dict.fromkeys(["1", "yes", "y", "true", "x", "+", "positive", "pos", "present"], "positive"),
    **dict.fromkeys(["0", "no", "n", "false", "negative", "neg", "absent"], "negative"),
    **dict.fromkeys(["u", "uncertain", "unsure", "equivocal"], "unknown"),
    "": "blank",
    "-1": "-1",
}
# Such as 63, 2.5 cm, >89, or DICOM's 063Y.
_QUANTITY = re.compile(r"[<>]?(-?\d{1,15}(?:[.,]\d+)?) ?[a-z%+]*", re.IGNORECASE)
# ASSUME: a scale of grades has at most 10 steps, and numbered classes are at most 30 (choice).
_MAX_GRADES = 10
_MAX_NUMBERED_CLASSES = 30
_MIN_QUANTITY_SHARE = 0.8
_MIN_QUANTITIES = 4


def is_missing(cell: str) -> bool:
    """Return whether a cell is blank, or says that it has no value, as `n/a` and `#REF!` do."""
    return bool(_MISSING.fullmatch(cell))


def known_cells(column: pd.Series) -> pd.Series:
    """Return a column's texts, each in its most frequent spelling, and nan where it is missing."""
    texts = column.dropna().astype(str)
    # Beside a plus, a minus is an answer.
    signs = {"-"} if (texts == "+").any() else set()
    missing = {text for text in texts.unique() if is_missing(text)} - signs
    usual = usual_spellings(texts[~texts.isin(missing)])
    return column.astype(str).map(usual)


def merge_cells(cells: Iterable[str]) -> str:
    """Return what several cells say, or `CONFLICT`. A blank contradicts nothing."""
    distinct = sorted(set(cells))
    if len(distinct) == 1:
        return distinct[0]
    filled = [cell for cell in distinct if cell == "-" or not is_missing(cell)] or distinct[-1:]
    return CONFLICT if len(set(map(spelling_key, filled))) > 1 else filled[0]


def read_marks(column: Iterable[str]) -> dict[str, Mark] | None:
    """Return the mark of each distinct cell; None unless the column answers with yes or no."""
    cells = set(column)
    marks: dict[str, Mark] = {}
    for cell in cells:
        if cell == "-" and "+" in cells:
            marks[cell] = "negative"
        elif mark := _MARKS.get(plain_number(cell).casefold()):
            marks[cell] = mark
        elif is_missing(cell):
            marks[cell] = "unknown"
        else:
            return None
    return marks


def are_measurements(cells: Collection[str]) -> bool:
    """Return whether cells hold a quantity, such as an age, and not grades or numbered classes."""
    matches = filter(None, map(_QUANTITY.fullmatch, cells))
    numbers = [float(match[1].replace(",", ".")) for match in matches]
    distinct = sorted(set(numbers))
    if len(numbers) < _MIN_QUANTITY_SHARE * len(cells) or len(distinct) < _MIN_QUANTITIES:
        return False
    are_whole = all(number.is_integer() for number in distinct)
    are_repeated = 2 * len(distinct) <= len(numbers)
    span = distinct[-1] - distinct[0]
    if len(distinct) <= _MAX_GRADES:
        return not (are_repeated or (are_whole and span <= _MAX_GRADES))
    are_consecutive = are_whole and distinct[0] in (0, 1) and span == len(distinct) - 1
    return not (are_consecutive and are_repeated and len(distinct) <= _MAX_NUMBERED_CLASSES)


def parse_column(cells: Sequence[str]) -> Sequence[CaseLabel]:
    """Return a user's own column as numbers if all known cells are, or else as text.

    A missing number is nan.
    """
    if all(map(is_missing, cells)):
        return cells
    try:
        return [math.nan if is_missing(cell) else float(cell) for cell in cells]
    except ValueError:
        return cells
