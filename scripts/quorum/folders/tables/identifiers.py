"""Match the cells of a column to what identifies cases, such as their folders or files' names."""

import enum
import functools
import re
import unicodedata
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import zip_longest
from typing import TypeAlias

import pandas as pd

from quorum.folders.file_table import FileRow
from quorum.folders.names import PART_NAME
from quorum.folders.tables import columns
from quorum.folders.tables.cells import plain_number
from quorum.folders.tables.columns import find_column, repeats_like_an_id
from quorum.images.suffixes import IMAGE_SUFFIXES

Cases: TypeAlias = Mapping[str, FileRow]
"""A row of each case, by the case's name."""
Lines: TypeAlias = frozenset[int]
"""The numbers of some lines of a table."""

_SHARED_NAME = "shared file name"
_LAST_WORD = "last word"

# ASSUME: in a column of IDs, up to a tenth of the cells may be repeated or mistyped (choice).
MIN_DISTINCT_SHARE = 0.9
_MAX_WORDS_OF_ID = 6
_WORD = re.compile(r"\d+|[^\W\d_]+")
_PATIENT_WORDS = ("p", "pt", "pat", "patient", "sub", "subj", "subject", "case")
_SUFFIX = re.compile(f"(?:{'|'.join(map(re.escape, (*IMAGE_SUFFIXES, '.dcm')))})$")
# Longer numbers, such as a hospital's, don't match by chance.
_SHORT_NUMBER = re.compile(r"-?\d{1,6}(?:[.,]\d+)?")


class Likeness(enum.Enum):
    """How alike a cell and an identifier are, the closest first."""

    SPELLING = enum.auto()
    """As `p-7` and `P007` are."""
    PATIENT_NUMBER = enum.auto()
    """As `7` and `patient_007` are."""
    LAST_NUMBER = enum.auto()
    """As `H7` and `lung_007` are."""


@dataclass(frozen=True, eq=False)
class Identifiers:
    """What each case is called in one place, such as its second folder.

    Attributes:
        place: What messages and the setting `join_by` call that place.
        texts: Each case's identifier, in lower case; empty if it has none.
        is_group: Whether the cases that share a text are one patient's.
    """

    place: str
    texts: Sequence[str]
    is_group: bool

    @property
    def may_be_serial(self) -> bool:
        """Whether a number here says little, as each folder or patient may count from 1."""
        return self.place in (_SHARED_NAME, _LAST_WORD)

    @functools.cached_property
    def counts(self) -> Counter[str]:
        """The number of cases that have each text."""
        return Counter(filter(None, self.texts))

    @functools.cached_property
    def text_by_key(self) -> dict[Likeness, dict[str, str]]:
        """Each text by its key, unless several share that key, as the folders `01` and `1` do."""
        words = list(map(_words, self.counts))
        text_by_key = {}
        for likeness in Likeness:
            keys = _only_unique([_key(of_text, likeness) for of_text in words])
            text_by_key[likeness] = dict(zip(keys, self.counts, strict=True))
        return text_by_key


class ColumnIndex:
    """Finds the lines of a table by their cell in one column.

    Attributes:
        name: The column's name.
        cells: Those that aren't blank, by their line.
        num_distinct: The number of different ones.
        is_numeric: Whether they `are_short_numbers`.
        has_id_name: Whether it has a name such as `record_id`.
        has_repeated_ids: Whether it `repeats_like_an_id`.
        has_ids: Whether either holds, or its cells rarely repeat.
    """

    def __init__(self, cells: pd.Series) -> None:
        self.name = str(cells.name)
        self.cells = cells[cells != ""]
        lines = self.cells.index.to_numpy()
        positions_of = self.cells.groupby(self.cells, sort=False).indices
        self.is_numeric = are_short_numbers(positions_of)
        self.has_id_name = bool(find_column([self.name], columns.ID_COLUMNS))
        self.num_distinct = len(positions_of)
        self.has_repeated_ids = repeats_like_an_id(self.cells)
        is_distinct = self.num_distinct >= MIN_DISTINCT_SHARE * len(lines)
        self.has_ids = self.has_id_name or self.has_repeated_ids or is_distinct
        self._by_text: dict[str, list[int]] = defaultdict(list)
        self._by_spelling: dict[str, list[int]] = defaultdict(list)
        self._by_first_number: dict[str, list[int]] = defaultdict(list)
        self._by_last_number: dict[str, list[int]] = defaultdict(list)
        for cell, positions in positions_of.items():
            text = _fold(plain_number(cell)).replace("\\", "/").rstrip("/")
            self._add(text, lines[positions].tolist())

    def lines_by_key(self, likeness: Likeness) -> Mapping[str, list[int]]:
        """Return the lines by what is compared for a likeness."""
        if likeness is not Likeness.LAST_NUMBER:
            return self._by_spelling
        # In P007-2021, the ID is the number that varies more.
        return max(self._by_last_number, self._by_first_number, key=len)

    def match(self, cases: Cases, identifiers: Identifiers, likeness: Likeness) -> "Match":
        """Return the cases whose identifiers equal a cell, or have this likeness to one."""
        lines_of, text_of = self.lines_by_key(likeness), identifiers.text_by_key[likeness]
        alike = {text_of[key]: lines_of[key] for key in (lines_of.keys() & text_of.keys()) - {""}}
        same = {text: self._by_text[text] for text in self._by_text.keys() & identifiers.counts}
        return Match(cases, self, identifiers, likeness, alike | same)

    def example(self, path: str, line: int) -> str:
        """Return a phrase that says that a file gets a line."""
        return f"{path} to '{self.cells[line]}' in line {line}"

    def _add(self, cell: str, lines: list[int]) -> None:
        # A pathologist's 123/21 is no path.
        name = cell if cell.rpartition("/")[2].isdecimal() else _stem(cell)
        for text in {cell, name}:
            self._by_text[text].extend(lines)
        words = _words(name)
        self._by_spelling[_key(words, Likeness.SPELLING)].extend(lines)
        numbers = list(filter(str.isdecimal, words))
        # Dates, decimals and hashes have no number of their own.
        if len(numbers) == 1 or len(numbers) == 2 < len(words):
            self._by_first_number[numbers[0]].extend(lines)
            self._by_last_number[numbers[-1]].extend(lines)


@dataclass(frozen=True, eq=False)
class Match:
    """A column, compared with one kind of the cases' identifiers."""

    cases: Cases
    column: ColumnIndex
    identifiers: Identifiers
    likeness: Likeness
    lines_of: Mapping[str, Sequence[int]]
    """The table's lines for each identifier that has some."""

    @functools.cached_property
    def lines(self) -> dict[str, Lines]:
        """The lines of each case that has some, by the case's name."""
        lines_of = {text: frozenset(lines) for text, lines in self.lines_of.items()}
        pairs = zip(self.cases, self.identifiers.texts, strict=True)
        return {name: lines_of[text] for name, text in pairs if text in lines_of}

    @functools.cached_property
    def share(self) -> float:
        """The share of the cases that it names."""
        return sum(self.identifiers.counts[text] for text in self.lines_of) / len(self.cases)

    @property
    def names_most(self) -> bool:
        """Whether it names over half of the cases."""
        return 2 * self.share > 1

    @property
    def size(self) -> tuple[int, float, bool]:
        """Higher for a match that tells more cases apart."""
        return len(self.lines_of), self.share, not self.may_be_chance

    @property
    def is_loose(self) -> bool:
        """Whether only a number within the names matches."""
        return self.likeness is Likeness.LAST_NUMBER

    @property
    def may_be_chance(self) -> bool:
        """Whether a row counter or a measurement could match as well."""
        return self.column.is_numeric or self.is_loose

    @property
    def plausibility(self) -> tuple[float, ...]:
        """Sorts the answers to a question, the likeliest highest. It decides nothing."""
        column = self.column
        is_named = bool(find_column([column.name], columns.PATIENT_COLUMNS + columns.IMAGE_COLUMNS))
        counts_rows = (pd.to_numeric(column.cells, errors="coerce").diff().iloc[1:] == 1).all()
        return self.names_most, is_named, column.has_id_name, not counts_rows, self.share

    def disputed_case(self, other: "Match") -> str:
        """Return the first case on whose rows two matches disagree; empty if there is none.

        An image's row agrees with the rows of its patient if it is one of them.
        """
        coarse, fine = sorted([self, other], key=lambda match: match.size)
        both = (name for name in fine.lines if name in coarse.lines)
        differing = (name for name in both if not fine.lines[name] <= coarse.lines[name])
        # A row counter also names the cases that the table lacks.
        extra = (name for name in fine.lines if fine.may_be_chance and name not in coarse.lines)
        return next(differing, "") or next(extra, "")

    def among(self, cases: Cases) -> "Match":
        """Return the same comparison for other cases."""
        place = self.identifiers.place
        nothing = Identifiers(place, [""] * len(cases), is_group=False)
        identifiers = next((ids for ids in _list_identifiers(cases) if ids.place == place), nothing)
        return self.column.match(cases, identifiers, self.likeness)

    def example(self, case: str) -> str:
        """Return a phrase that says which row a case gets."""
        path, lines = self.cases[case].path, self.lines.get(case)
        return self.column.example(path, min(lines)) if lines else f"{path} to no row"


def list_matches(cases: Cases, table: pd.DataFrame) -> list[Match]:
    """Return each column's match with each kind of identifier, if it names any case.

    It has the closest likeness that names most cases, or else the one that names the most.
    """
    kinds = list(_list_identifiers(cases)) if cases else []
    found = []
    for column in (ColumnIndex(table[name]) for name in sorted(table)):
        for identifiers in kinds:
            matches = [column.match(cases, identifiers, likeness) for likeness in Likeness]
            widest = max(matches, key=lambda match: len(match.lines_of))
            found.append(next((match for match in matches if match.names_most), widest))
    return [match for match in found if match.lines_of]


def split_by_part(cases: Cases, table_name: str) -> list[Cases]:
    """Return the cases of the part that a table is named after, then those of each other part."""
    named = _parts_in(table_name)
    if not named:
        return [cases]
    by_part: dict[frozenset[str], dict[str, FileRow]] = defaultdict(dict)
    for name, row in cases.items():
        parts = _parts_in(row.part or row.path.rpartition("/")[0])
        by_part[named if parts & named else parts][name] = row
    return [by_part.pop(named), *by_part.values()] if named in by_part else [cases]


def are_short_numbers(cells: Iterable[str]) -> bool:
    """Return whether most cells are numbers that a counter or a measurement could have too."""
    distinct = set(cells) - {""}
    return 2 * sum(bool(_SHORT_NUMBER.fullmatch(cell)) for cell in distinct) > len(distinct)


def _list_identifiers(cases: Cases) -> Iterator[Identifiers]:
    """Yield each kind of identifier that a table may use for the cases, the most common first."""
    paths = [_fold(row.path) for row in cases.values()]
    stems = list(map(_stem, paths))
    yield Identifiers("patient", [_fold(row.patient) for row in cases.values()], is_group=True)
    levels = zip_longest(*(path.split("/")[:-1] for path in paths), fillvalue="")
    for depth, folders in enumerate(levels, start=1):
        yield Identifiers(f"folder {depth}", list(folders), is_group=True)
    yield Identifiers("file name", _only_unique(stems), is_group=False)
    yield Identifiers("case", list(map(_fold, cases)), is_group=False)
    if len(set(stems)) < len(stems):
        yield Identifiers("path", paths, is_group=False)
        yield Identifiers(_SHARED_NAME, stems, is_group=True)
    starts = [[stem[: word.end()] for word in _WORD.finditer(stem)] or [""] for stem in stems]
    for count in range(1, min(max(map(len, starts)), _MAX_WORDS_OF_ID + 1)):
        place = f"first {count} words" if count > 1 else "first word"
        yield Identifiers(place, [of_stem[:count][-1] for of_stem in starts], is_group=True)
    ends = [(_WORD.findall(stem)[1:] or [""])[-1] for stem in stems]
    yield Identifiers(_LAST_WORD, ends, is_group=len(set(ends)) < len(ends))


def _parts_in(name: str) -> frozenset[str]:
    words = re.findall("[A-Z]?[a-z]+|[A-Z]+", name)
    # Three letters are the same in `val` and `validation`.
    return frozenset(word[:3].lower() for word in words if PART_NAME.fullmatch(word))


def _fold(text: str) -> str:
    # macOS writes letters and their accents apart.
    return unicodedata.normalize("NFC", text).casefold()


def _stem(path: str) -> str:
    return _SUFFIX.sub("", path.rpartition("/")[2])


def _words(text: str) -> list[str]:
    return [word.lstrip("0") or "0" for word in _WORD.findall(text)]


def _key(words: Sequence[str], likeness: Likeness) -> str:
    if likeness is Likeness.LAST_NUMBER:
        return next(filter(str.isdecimal, reversed(words)), "")
    if likeness is Likeness.PATIENT_NUMBER and words and words[0] in _PATIENT_WORDS:
        return " ".join(words[1:])
    return " ".join(words)


def _only_unique(texts: Sequence[str]) -> list[str]:
    """Return texts with a blank in place of each that recurs."""
    counts = Counter(texts)
    return [text if counts[text] == 1 else "" for text in texts]
