"""Find the row of a spreadsheet that belongs to each case, by its name, file or patient."""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import zip_longest
from pathlib import Path
from typing import NamedTuple

import pandas as pd

from quorum.folders.cells import CONFLICT
from quorum.folders.file_table import FileRow
from quorum.folders.names import image_stem
from quorum.folders.spreadsheets import CLASS_COLUMNS, ID_COLUMNS, find_column

# ASSUME: folders are those of a table's patients if they are a fifth of these or more (choice).
# The folders of the classes 0 and 1 are named like two patients only by chance.
_MIN_SHARE_OF_ROWS = 0.2
_MAX_WORDS_OF_ID = 6
_PATIENT_WORD = re.compile(r"^(p|pat|patient|sub|subject|case) ")


class Join(NamedTuple):
    """How a table's rows belong to cases.

    Attributes:
        column: The column that names them.
        keys: What that column would call each case, as a key for any spelling.
        is_by_group: Whether it names a case's folder, or the start of its file's name.
    """

    column: str
    keys: Sequence[str]
    is_by_group: bool

    def cells_of_cases(self, table: pd.DataFrame) -> list[dict[str, str] | None]:
        """Return each case's row, or None. Where its rows differ, the cell is `CONFLICT`."""
        row_of: dict[str, dict[str, str]] = {}
        for cells in table.to_dict("records"):
            merged = row_of.setdefault(_key(cells[self.column]), cells)
            for name, cell in cells.items():
                if cell not in ("", merged[name]) and name != self.column:
                    merged[name] = CONFLICT if merged[name] else cell
        return [row_of.get(key) if key else None for key in self.keys]


def find_join(cases: Mapping[str, FileRow], table: pd.DataFrame) -> Join | None:
    """Return the join that uses the most rows, among those that name more than half of the cases.

    Args:
        cases: A row of each case, by the case's name.
        table: A spreadsheet's cells.
    """
    keys_of = {name: set(map(_key, table[name].unique())) - {""} for name in table}

    def count_used_rows(join: Join) -> int:
        listed = keys_of[join.column]
        num_used = len(listed.intersection(join.keys))
        names_most = 2 * sum(key in listed for key in join.keys) > len(cases)
        is_by_chance = join.is_by_group and num_used < _MIN_SHARE_OF_ROWS * len(listed)
        return num_used if names_most and not is_by_chance else 0

    best = max(_possible_joins(cases, list(table)), key=count_used_rows, default=None)
    return best if best and count_used_rows(best) else None


def _possible_joins(cases: Mapping[str, FileRow], columns: Sequence[str]) -> Iterator[Join]:
    """Yield the joins to try, the most trusted first."""
    rows = cases.values()
    names = [_key(name) for name in cases]
    files = [_key(row.path) for row in rows]
    counts = Counter(files)
    unique_files = [file if counts[file] == 1 else "" for file in files]
    id_columns = [name for name in columns if find_column([name], ID_COLUMNS)]
    others = [name for name in columns if not find_column([name], ID_COLUMNS + CLASS_COLUMNS)]

    for column in id_columns:
        yield Join(column, [_key(row.patient) for row in rows], is_by_group=False)
        for folders in zip_longest(*(row.path.split("/")[:-1] for row in rows), fillvalue=""):
            keys = [_key(folder) for folder in folders]
            yield Join(column, keys, is_by_group=True)
            # The table may have 7 for the folder patient_007.
            yield Join(column, [_PATIENT_WORD.sub("", key) for key in keys], is_by_group=True)
    for column in id_columns + others:
        yield Join(column, names, is_by_group=False)
        yield Join(column, unique_files, is_by_group=False)
    for column in id_columns:
        for num_words in range(1, _MAX_WORDS_OF_ID + 1):
            starts = [" ".join(file.split()[:num_words]) for file in files]
            yield Join(column, starts, is_by_group=True)


def _key(text: str) -> str:
    """Return a name without its folders, its extension, and what spellings differ in."""
    path = Path(text.replace("\\", "/"))
    words = re.findall(r"\d+|[^\W\d_]+", (image_stem(path) or path.name).casefold())
    return " ".join(word.lstrip("0") or "0" for word in words)
