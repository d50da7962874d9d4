"""The names that cases and a table's rows have, and which of them are equal."""

import functools
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import accumulate, product
from typing import Self, TypeAlias

import pandas as pd

from quorum.folders.file_table import FileRow
from quorum.folders.tables.dates import DATE, WORD, read_dates
from quorum.images.suffixes import IMAGE_SUFFIXES
from quorum.names.spellings import folded, person_key
from quorum.spreadsheets.columns import KEY_COLUMNS, find_column

Cases: TypeAlias = Mapping[str, FileRow]
"""A row of each case, by the case's name."""
LinesByCase: TypeAlias = dict[str, frozenset[int]]
"""The numbers of a table's lines, for each case that has some."""

LETTER = re.compile(r"[^\W\d_]")

# Such as `left` in `left7`, or `l` in `p7l`; but not the letters of a hash.
_NON_HEX_WORD = re.compile(r"(?![a-f]+(?:\d|_|\b))[^\W\d_]+")
_CAMEL_CASE_GAP = re.compile(r"(?<=[a-z]{2})(?=[A-Z][a-z]{2})")
_MAX_WORDS = 6
_SUFFIX = re.compile(f"(?:{'|'.join(map(re.escape, (*IMAGE_SUFFIXES, '.dcm', '.dicom')))})$")
_SIDES = {"left": "l", "right": "r"}


@dataclass(frozen=True, eq=False)
class Names[OwnerT: (str, int)]:
    """What each case is called in one place, or each line of a table in one column."""

    source: str
    """The column, or a place such as `folder 2`."""
    texts: Mapping[OwnerT, str]
    piece: str = ""
    """Such as `word 2` or `date`, unless the names are whole."""

    def __str__(self) -> str:
        return f"{self.piece} of {self.source}" if self.piece else self.source

    @functools.cached_property
    def owners(self) -> dict[str, list[OwnerT]]:
        """The cases or lines that have each name, in lower case and without an extension."""
        owners = defaultdict(list)
        for owner, text in self.texts.items():
            owners[_folded(text)].append(owner)
        return {name: each for name, each in owners.items() if name}

    @functools.cached_property
    def by_spelling(self) -> dict[str, list[str]]:
        """The names by the `person_key` of their `words_in`."""
        names = defaultdict(list)
        for name in self.owners:
            names[_spelling(name)].append(name)
        return names

    def pieces(self) -> list[Self]:
        """Return each piece of these names, such as the first number in each."""
        texts: dict[str, dict[OwnerT, str]] = defaultdict(dict)
        for name, owners in self.owners.items():
            for piece, text in _pieces(name):
                texts[piece].update(dict.fromkeys(owners, text))
        return [type(self)(self.source, each, piece) for piece, each in texts.items()]

    def dates(self) -> list[Self]:
        """Return the dates in these names in ISO format, once for each of `read_dates`."""
        readings = []
        for piece, dates in read_dates(self.owners).items():
            texts = {owner: str(day) for name, day in dates.items() for owner in self.owners[name]}
            readings.append(type(self)(self.source, texts, piece))
        return readings


@dataclass(frozen=True, eq=False)
class Key:
    """A column whose cells are compared with the cases' names in one place."""

    cells: Names[int]
    names: Names[str]

    def __str__(self) -> str:
        return f"{self.cells} = {self.names}"

    @functools.cached_property
    def lines(self) -> LinesByCase:
        """The lines whose cell is a case's name, or else a spelling of only that name."""
        cells, names = self.cells.by_spelling, self.names.by_spelling
        shared = (key for key in cells.keys() & names.keys() if len(names[key]) == 1)
        cells_of = {names[key][0]: cells[key] for key in shared} | self._equal_cells
        lines = {}
        for name in sorted(cells_of):
            of_name = frozenset(line for cell in cells_of[name] for line in self.cells.owners[cell])
            lines.update(dict.fromkeys(self.names.owners[name], of_name))
        return lines

    @property
    def is_date(self) -> bool:
        """Whether it compares dates."""
        return self.cells.piece.endswith(DATE)

    @property
    def is_spelled_out(self) -> bool:
        """Whether the cells that match are whole names with a letter, as `P007` and `7.png` are."""
        is_whole = not (self.cells.piece or self.names.piece)
        return is_whole and bool(self._equal_cells) and self.has_letters

    @property
    def has_letters(self) -> bool:
        """Whether none of the cells that match is a mere number, which may count anything."""
        return all(LETTER.search(self.cells.texts[min(each)]) for each in set(self.lines.values()))

    @functools.cached_property
    def _equal_cells(self) -> dict[str, list[str]]:
        cells, names = self.cells.owners, self.names.owners
        equal = defaultdict(list)
        if self.names.source.endswith("path"):
            # The table may have been written in a folder above or below.
            for cell in cells:
                if name := next((tail for tail in _tails(cell) if tail in names), None):
                    equal[name].append(cell)
            for name in names:
                equal[name] += (tail for tail in _tails(name)[1:-1] if tail in cells)
            return {name: each for name, each in equal.items() if each}
        return {name: [name] for name in cells.keys() & names.keys()}


def matching_keys(cases: Cases, table: pd.DataFrame, *, tries_pieces: bool) -> Iterator[Key]:
    """Yield each way in which a column matches any case, perhaps by a piece of a name or an ID."""
    names = _case_names(cases)
    if tries_pieces:
        yield from date_keys(cases, table)
        names += [piece for each in names if "path" not in each.source for piece in each.pieces()]
    for column in table:
        cells = Names(column, table[column].to_dict())
        is_text = pd.to_numeric(table[column], errors="coerce").isna().all()
        may_be_id = find_column([column], KEY_COLUMNS) or (is_text and table[column].is_unique)
        pieces = cells.pieces() if tries_pieces and may_be_id else []
        yield from (key for pair in product([cells, *pieces], names) if (key := Key(*pair)).lines)


def date_keys(cases: Cases, table: pd.DataFrame) -> Iterator[Key]:
    """Yield each way in which a column has any date that is in a case's name."""
    places = (each for each in _case_names(cases) if "path" not in each.source)
    names = [dates for each in places for dates in each.dates()]
    for column in table if names else ():
        cells = Names(column, table[column].to_dict()).dates()
        yield from (key for pair in product(cells, names) if (key := Key(*pair)).lines)


def case_key(name: str) -> str:
    """Return what all spellings of a case share: its `person_key`, without a file's extension."""
    return person_key(_folded(name))


def words_in(text: str) -> tuple[str, ...]:
    """Return a text's words and numbers, which are the same in `p-7 left` and `P007_L`."""
    return tuple(_SIDES.get(word, word).lstrip("0") for word in WORD.findall(text.casefold()))


def name_in(cell: str) -> tuple[str, ...]:
    """Return the `words_in` a cell or a path, without an extension."""
    return words_in(_folded(_CAMEL_CASE_GAP.sub("_", cell)))


def names_in_path(path: str) -> Iterator[tuple[str, ...]]:
    """Yield the words of all that a cell may name, such as `P7`, `left` and `P7_left`."""
    path = _folded(_CAMEL_CASE_GAP.sub("_", path))
    yield from map(words_in, [path, *path.split("/"), *_NON_HEX_WORD.findall(path)])
    parts = [words_in(part) for part in re.findall(r"[^\W_]+", path)]
    for start in range(len(parts)):
        yield from accumulate(parts[start : start + _MAX_WORDS])


def _case_names(cases: Cases) -> list[Names[str]]:
    texts: dict[str, dict[str, str]] = defaultdict(dict)
    for case, row in cases.items():
        *folders, file = row.path.split("/")
        places = {"patient": row.patient, "file name": file}
        places |= {f"folder {depth}": name for depth, name in enumerate(folders, start=1)}
        places |= {"path": row.path, "folder path": "/".join(folders), "case": case}
        for place, text in places.items():
            texts[place][case] = text
    return [Names(place, each) for place, each in texts.items()]


def _folded(text: str) -> str:
    return _SUFFIX.sub("", folded(text).replace("\\", "/").rstrip("/"))


def _spelling(name: str) -> str:
    return person_key(" ".join(word or "0" for word in words_in(name)))


def _tails(path: str) -> list[str]:
    parts = path.split("/")
    return ["/".join(parts[start:]) for start in range(len(parts))]


def _pieces(name: str) -> Iterator[tuple[str, str]]:
    words = re.findall(r"[^\W_]+", name)
    if "/" in name:
        yield "end", name.rpartition("/")[2]
    for count, number in enumerate(re.findall(r"\d+", name)[:_MAX_WORDS], start=1):
        yield f"number {count}", number
    for count, word in enumerate(words[:_MAX_WORDS], start=1):
        yield f"word {count}", word
        if count > 1:
            yield f"first {count} words", " ".join(words[:count])
    if side := re.search(r"\d([a-z]+)$", name):
        yield "last letters", side[1]
