"""Numbers and names as text."""

import math
import re
from typing import Any, TypeAlias

import numpy as np
import pandas as pd

Record: TypeAlias = dict[str, Any]
"""A row of a table as Python values, by column name. A missing value is None.

This is the border to pandas: the values' types are those of the table's schema.
"""

MISSING = "–"
NO_BREAK_SPACE = "\N{NO-BREAK SPACE}"

_IRREGULAR_PLURALS = {"child": "children"}


def format_number(value: float | None, digits: int | None = None) -> str:
    """Return a number with thousands separators, or a dash if it is missing.

    Without `digits`, integers have no decimals, numbers below 10 have three, and others one.
    """
    if value is None or not math.isfinite(value):
        return MISSING
    if digits is None:
        digits = _default_digits(value)
    # `z`: a small negative number rounds to zero without a sign.
    return f"{value:z,.{digits}f}".replace("-", "−")


def enough_digits(value: float | None, digits: int) -> int:
    """Return `digits`, or more if a value would look like 0, as lengths under a microscope do."""
    if value and abs(value) < 10**-digits:
        first_decimal = -math.floor(math.log10(abs(value)))
        return first_decimal + 1
    return digits


def digits_for(typical: float | None) -> int:
    """Return the decimals that give a typical value of any unit three significant digits."""
    if not typical or not math.isfinite(typical):
        return 1
    return max(0, 2 - math.floor(math.log10(abs(typical))))


def format_percent(share: float) -> str:
    """Return a share (0 to 1) as whole percent, but with one decimal between 90 and 100 %."""
    digits = 1 if 0.9 < share < 1 else 0
    return f"{100 * share:.{digits}f}{NO_BREAK_SPACE}%"


def format_count(number: float, noun: str) -> str:
    """Return a number of things, such as `1,797 digits`."""
    return f"{number:,.0f} {noun if number == 1 else plural(noun)}"


def plural(noun: str) -> str:
    """Return a noun's plural."""
    return _IRREGULAR_PLURALS.get(noun, f"{noun}s")


def capitalize(text: str) -> str:
    """Return text with a capital first letter. Unlike `str.capitalize`, this keeps `Dice`."""
    return text[:1].upper() + text[1:]


def slug(text: str) -> str:
    """Return a name as one word for the report's search: lower case, with `_` between its parts."""
    return re.sub(r"\W+", "_", text.lower())


def python_value(value: Any) -> Any:
    """Return a value of NumPy or pandas as a Python scalar or list; None if it is missing."""
    if isinstance(value, list | tuple | np.ndarray):
        return list(value)
    if pd.isna(value):
        return None
    return value.item() if hasattr(value, "item") else value


def python_rows(frame: pd.DataFrame) -> list[Record]:
    """Return a table's rows as dicts of plain Python values, with None for missing values."""
    columns = frame.columns.tolist()
    # `to_dict` makes a series of each column, which is slow for many small tables.
    rows = frame.to_numpy(object).tolist()
    return [dict(zip(columns, map(python_value, row), strict=True)) for row in rows]


def _default_digits(value: float) -> int:
    if isinstance(value, int):
        return 0
    return 3 if abs(value) < 10 else 1
