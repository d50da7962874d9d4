"""What the values in a column of ratings are: classes, ordered classes, or measurements."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import combinations
from typing import Literal, cast

import numpy as np
import pandas as pd

from quorum.core.errors import InputError, check_name
from quorum.names.files import natural_order
from quorum.names.spellings import spelling_key
from quorum.spreadsheets.cells import is_missing

Kind = Literal["nominal", "ordinal", "interval"]

_KINDS = ("nominal", "ordinal", "interval")
_GROUP = "group"
# These may be missing values or classes.
_MAYBE_MISSING = ("-", "?", ".")
# Elsewhere these say that a value is missing, but they can be a reader's answer.
_ANSWERS = (*_MAYBE_MISSING, "unknown", "notknown", "notapplicable", "missing")
# Such as Lung-RADS 3, 4A and 4B.
_GRADE = re.compile(r"\d+[a-z]?")
# Such as `<3`, `4,5` and `7 mm`.
_ALMOST_A_NUMBER = re.compile(r"[<>≤≥~]?=? ?-?\d+([.,]\d+)? ?(%|[a-zµ]{2}[²³23]?)?")
# With more different values, whole numbers are measurements.
_MAX_GRADES = 12
# With more, words are free text.
_MAX_CLASSES = 50


@dataclass(frozen=True)
class Scale:
    """A column of ratings as it was read.

    Attributes:
        kind: Its level of measurement.
        values: Each cell's number, or its class's position; nan if it wasn't rated.
        classes: Each class's position, in order; empty for measurements.
        is_numeric: Whether distances between its values have a meaning.
        num_missing: How many cells such as `NA` were taken as not rated.
    """

    kind: Kind
    values: pd.Series
    classes: dict[str, float]
    is_numeric: bool
    num_missing: int

    def describe(self) -> str:
        """Return it in words, such as `ordinal: 2 < 3 < 4A`."""
        classes = (" < " if self.kind == "ordinal" else ", ").join(self.classes)
        text = f"{self.kind}: {classes}" if classes else self.kind
        return f"{text}; not rated (NA): {self.num_missing}" if self.num_missing else text


def read_scales(
    columns: pd.DataFrame, readers: pd.Series, stated: Sequence[str]
) -> tuple[dict[str, Scale], list[str]]:
    """Return the scale of each rating, and the names of the columns that define subgroups instead.

    Args:
        columns: The ratings, as texts.
        readers: Each row's reader.
        stated: The setting `scale`. A column `site` is a group unless that says otherwise.

    Raises:
        InputError: If a scale is unclear, or doesn't fit its column.
    """
    choices = {"site": _GROUP}
    for text in stated:
        name, _, choices[name] = text.partition("=")
        check_name(
            name,
            list(columns),
            "column of the ratings",
            "write --scale COLUMN=SCALE with a column header of your --ratings file, as in "
            "--scale malignancy=ordinal",
        )
    groups = [name for name in columns if choices.get(name) == _GROUP]
    ratings = columns.drop(columns=groups).items()
    return {name: _read_scale(texts, readers, choices.get(name)) for name, texts in ratings}, groups


def _read_scale(texts: pd.Series, readers: pd.Series, stated: str | None) -> Scale:
    keys = texts.dropna().map(_key)
    is_unrated = texts.dropna().map(is_missing).astype(bool) & ~keys.isin(_ANSWERS)
    keys = keys[~is_unrated]
    numbers = pd.to_numeric(keys, errors="coerce").astype(float).replace([np.inf, -np.inf], np.nan)
    words = texts[numbers.index[numbers.isna()]]
    choice = stated or _infer_kind(keys, numbers.dropna(), words, readers)

    if choice == "interval":
        if len(words):
            raise _unclear(texts, f"has {words.iloc[0]!r}, which isn't a number")
        return Scale("interval", numbers, {}, is_numeric=True, num_missing=is_unrated.sum())
    # A class is shown as it was first spelled.
    spellings = texts[keys.index].groupby(keys).first().to_dict()
    is_numeric = choice == "ordinal" and words.empty
    if choice not in _KINDS:
        spellings = {_key(name): name.strip() for name in choice.split(",")}
        if unknown := sorted(set(keys) - set(spellings)):
            raise _unclear(texts, f"has {unknown[0]!r}, which is not among {choice}")
    elif words.empty:
        spellings = {key: spellings[key] for key in sorted(spellings, key=float)}
    elif choice == "ordinal" and not keys.str.fullmatch(_GRADE).all():
        raise _unclear(texts, "has words whose order is unknown")
    else:
        spellings = {key: spellings[key] for key in sorted(spellings, key=natural_order)}
    if len(spellings) > _MAX_CLASSES:
        raise _unclear(texts, f"has {len(spellings)} different values, too many for classes")
    positions = {key: float(key if is_numeric else rank) for rank, key in enumerate(spellings)}
    classes = {spellings[key]: position for key, position in positions.items()}
    kind = cast(Kind, choice) if choice in _KINDS else "ordinal"
    return Scale(kind, keys.map(positions), classes, is_numeric, is_unrated.sum())


def _infer_kind(keys: pd.Series, numbers: pd.Series, words: pd.Series, readers: pd.Series) -> Kind:
    """Return the scale that the values leave no doubt about, or raise an `InputError`."""
    if words.empty:
        are_grades = not (numbers % 1).any() and numbers.nunique() <= _MAX_GRADES
        return "ordinal" if are_grades else "interval"
    if keys.str.fullmatch(_GRADE).all() and keys.nunique() <= _MAX_GRADES:
        return "ordinal"
    if len(numbers) or keys.str.fullmatch(_ALMOST_A_NUMBER).all():
        raise _unclear(keys, f"has {words.iloc[0]!r} among numbers")
    if doubtful := sorted(set(keys) & set(_MAYBE_MISSING)):
        raise _unclear(keys, f"has {doubtful[0]!r}, which may be a class or a missing value")
    used = keys.groupby(readers).agg(frozenset)
    for (first, classes), (second, others) in combinations(used.items(), 2):
        if min(len(classes), len(others)) > 1 and classes.isdisjoint(others):
            raise _unclear(keys, f"has no class that both {first} and {second} use")
    return "nominal"


def _key(text: str) -> str:
    """Return one spelling for `Part-solid` and `part solid`, and one for `3` and `3.0`."""
    return spelling_key(text) or text.strip()


def _unclear(column: pd.Series, what: str) -> InputError:
    name = column.name
    return InputError(
        f"the column {name} of the ratings {what}",
        "numbers, or classes that all readers spell alike, and empty cells for missing values",
        "correct those cells in your --ratings file, or say what kind of values the column has: "
        f"--scale {name}=nominal for classes without an order, or the classes from lowest to "
        f"highest, as in --scale {name}=low,medium,high",
    )
