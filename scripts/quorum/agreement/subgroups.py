"""Divide cases into subgroups by what is known of them, such as their site or age."""

import re
from collections.abc import Mapping, Sequence

import numpy as np
import pandas as pd

from quorum.core.logs import LOG
from quorum.spreadsheets.cells import known_cells
from quorum.spreadsheets.personal_columns import identifying_columns

# ASSUME: numbers are divided into thirds. Texts are names if they have more than twelve values, and
# these have fewer than two cases on average (choice).
_MAX_TEXT_LEVELS = 12
# Up to so many different numbers are codes.
_MAX_CODES = 6
# Each value of such a column is a subgroup, however many there are, and even if they are numbers.
_SITE_COLUMN = re.compile(
    r"(?<![a-z])(site|cent(er|re)|hospital|institution|clinic|scanner|lab"
    r"|group|condition|genotype|cohort|arm)"
    r"[ _-]?(id|code|number|name)?$",
    re.IGNORECASE,
)


def list_subgroups(
    columns: pd.DataFrame, patients: Mapping[str, str] | None = None
) -> dict[str, list[str]]:
    """Return the `label_subgroups` of `divide_cases`."""
    return label_subgroups(divide_cases(columns, patients))


def label_subgroups(columns: Mapping[str, Mapping[str, Sequence[str]]]) -> dict[str, list[str]]:
    """Return the cases of each subgroup by its label, such as `site: north`."""
    return {
        f"{column}: {level}": list(cases)
        for column, levels in columns.items()
        for level, cases in levels.items()
    }


def divide_cases(
    columns: pd.DataFrame, patients: Mapping[str, str] | None = None
) -> dict[str, dict[str, list[str]]]:
    """Return the cases of each level, by the name of the column and of the level.

    `columns` has texts, and the cases' names as its index. One with a single value divides nothing.
    A case that `patients` doesn't have is a patient of its own.
    """
    columns = columns.apply(known_cells)
    owners = columns.index.to_series().map(lambda case: (patients or {}).get(case, case))
    personal = identifying_columns(columns, owners)
    for column in personal:
        LOG.warning(
            "warning: the column %s has %d values that could identify patients, so it forms no "
            "subgroups",
            column,
            columns[column].nunique(),
        )
    subgroups = {}
    for name, texts in columns.drop(columns=personal).items():
        numbers = pd.to_numeric(texts.dropna(), errors="coerce")
        is_measured = numbers.notna().all() and numbers.nunique() > _MAX_CODES
        levels = divide(numbers if is_measured else texts)
        if levels is not None and levels["level"].nunique() > 1:
            members = levels.groupby(["level_order", "level"])
            subgroups[str(name)] = {level: rows.index.tolist() for (_, level), rows in members}
    return subgroups


def divide(column: pd.Series, edges: Sequence[float] | None = None) -> pd.DataFrame | None:
    """Return each known value's `level` and `level_order`; None if there are none, or only names.

    Numbers are divided at the edges, or else into thirds. Each text is a level, and so is each
    number of a site or a group. A column of names gets a warning.
    """
    values = (column if pd.api.types.is_numeric_dtype(column) else known_cells(column)).dropna()
    if values.empty:
        return None
    if _SITE_COLUMN.search(str(column.name)):
        return _text_levels(values.convert_dtypes())
    if is_number(values):
        return _number_levels(values, edges or _thirds(values))
    num_levels = values.astype(str).nunique()
    if num_levels > max(_MAX_TEXT_LEVELS, len(values) / 2):
        counts = f"{num_levels} values in {len(values)} cases"
        LOG.warning(
            "warning: the column %s has %s, which is too many to form subgroups, so it isn't used "
            "for them",
            column.name,
            counts,
        )
        return None
    return _text_levels(values)


def is_number(column: pd.Series) -> bool:
    """Return whether a column holds numbers, and not texts or booleans."""
    return bool(pd.api.types.is_numeric_dtype(column) and column.dtype != bool)


def level_label(edges: Sequence[float], order: int) -> str:
    """Return the name of a bin between edges, such as `below 6`, `6 to 8` or `30 or more`.

    `order` is the bin's number from 0, which is how many of the edges it has passed.
    """
    if order == 0:
        return f"below {edges[0]:g}"
    if order == len(edges):
        return f"{edges[-1]:g} or more"
    return f"{edges[order - 1]:g} to {edges[order]:g}"


def _text_levels(values: pd.Series) -> pd.DataFrame:
    """Return each value as the text `level`, with its alphabetical rank as `level_order`."""
    order, texts = pd.factorize(values.astype(str), sort=True)
    return pd.DataFrame({"level_order": order, "level": texts[order]}, values.index)


def _number_levels(values: pd.Series, edges: Sequence[float]) -> pd.DataFrame:
    """Return each value's bin between the edges, as `level_order` and the label `level`."""
    order = np.digitize(values.astype(float), edges)
    labels = [level_label(edges, position) for position in order]
    return pd.DataFrame({"level_order": order, "level": labels}, values.index)


def _thirds(values: pd.Series) -> list[float]:
    """Return the edges that divide values into thirds, rounded to three significant digits.

    If many values are equal, there may be only one edge. If neither tertile is above the smallest
    value, that edge is the largest value.
    """
    tertiles = np.quantile(values.astype(float), [1 / 3, 2 / 3])
    rounded = {float(f"{edge:.3g}") for edge in tertiles}
    # A value on an edge belongs to the group above, so an edge at the minimum divides nothing.
    edges = sorted(edge for edge in rounded if edge > values.min())
    return edges or [float(values.max())]
