"""A table of ratings, with a row for each case and reader."""

from collections import Counter
from pathlib import Path

import pandas as pd

from quorum.cases.data_set import RATING_KEYS
from quorum.core.errors import InputError
from quorum.folders.tables.given_tables import cases_named
from quorum.folders.tables.identifiers import Cases, case_key
from quorum.names.spellings import person_key, usual_spellings
from quorum.spreadsheets.cells import is_missing
from quorum.spreadsheets.reading import ONLY_UNICODE, StatedEncoding, read_user_table

_KEY_OF_NAMES = {
    "case": case_key,
    "patient": person_key,
    "reader": person_key,
    "repeat": person_key,
}


def read_ratings(path: Path, encoding: StatedEncoding = ONLY_UNICODE) -> pd.DataFrame:
    """Read a table with the columns `case`, `reader`, the ratings, and perhaps `patient`.

    A column `repeat` tells a reader's readings of one case apart.

    All values are text. An empty cell wasn't rated. Each name gets its most frequent spelling.

    Raises:
        InputError: If it has no ratings, or a reader has two rows for a case.
    """
    table = read_user_table(path, ["case", "reader"], [*RATING_KEYS, "site"], encoding)
    if table.empty or table.columns.difference(RATING_KEYS).empty:
        raise InputError(
            f"{path} has no ratings",
            "a CSV with the columns case and reader, at least one further column of ratings (such "
            "as malignancy), and a row for each case and reader",
            "add the ratings to that file, or leave out --ratings",
        )
    for column, key in _KEY_OF_NAMES.items():
        if column in table:
            table[column] = table[column].map(usual_spellings(table[column].dropna(), key))
    if "patient" in table:
        table["patient"] = table["patient"].mask(table["patient"].fillna("").map(is_missing))
    keys = table.filter(RATING_KEYS)
    is_wrong = keys.isna().any(axis="columns") | keys.duplicated()
    if "patient" in table:
        is_wrong |= table.groupby("case")["patient"].transform("nunique") > 1
    if is_wrong.any():
        line = is_wrong.idxmax()
        raise InputError(
            f"line {line} of {path} lacks the name of its case, reader or patient, or conflicts "
            "with another line",
            "one line per case and reader, and one patient per case (P7, p7 and P007 are one name)",
            "correct that line or, if a reader rated a case twice, number the readings in a "
            "column `repeat`",
        )
    return table


def with_names_of(cases: Cases, ratings: pd.DataFrame, root: Path) -> pd.DataFrame:
    """Return ratings whose cases are called as in a folder, as far as it has them."""
    named = cases_named(cases, ratings["case"], root)
    new_names = {ratings["case"][line]: names[0] for line, names in named.items() if not names[1:]}
    # Two of the table's cases stay apart, even if both could mean one image.
    counts = Counter(new_names.values())
    unique = {old: new for old, new in new_names.items() if counts[new] == 1}
    return ratings.assign(case=[unique.get(name, name) for name in ratings["case"]])
