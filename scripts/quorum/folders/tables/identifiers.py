"""Match the cells of a column to what identifies cases, such as their folders or files' names."""

import enum
import functools
import re
import unicodedata
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import zip_longest

import pandas as pd

from quorum.folders.file_table import FileRow
from quorum.folders.tables.cells import plain_number
from quorum.images.suffixes import IMAGE_SUFFIXES

SHARED_NAME = "shared file name"
"""The `Identifiers.place` for file names that recur in several folders."""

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
        num_distinct: The number of different cells.
        is_numeric: Whether the cells `are_short_numbers`.
        is_consecutive: Whether they count from 0 or 1, in any order.
    """

    def __init__(self, cells: pd.Series) -> None:
        cells = cells[cells != ""]
        self.name = str(cells.name)
        self.num_distinct = int(cells.nunique())
        self.is_numeric = are_short_numbers(cells.unique())
        self._by_text: dict[str, list[int]] = defaultdict(list)
        self._by_spelling: dict[str, list[int]] = defaultdict(list)
        self._by_number: dict[str, list[int]] = defaultdict(list)
        lines = cells.index.to_numpy()
        for cell, positions in cells.groupby(cells, sort=False).indices.items():
            text = _fold(plain_number(cell)).replace("\\", "/").rstrip("/")
            self._add(text, lines[positions].tolist())
        self.is_consecutive = all(str(number) in self._by_text for number in range(1, len(cells)))

    def match(self, identifiers: Identifiers) -> tuple[Likeness, dict[str, list[int]]]:
        """Return the closest likeness that matches most cases, and the lines of each text.

        If none matches most cases, it is the one that matches the most texts.
        """
        same = self._by_text.keys() & identifiers.counts.keys()
        exact = {text: self._by_text[text] for text in same}
        matches = {}
        for likeness, text_of in identifiers.text_by_key.items():
            lines_of = self._by_number if likeness is Likeness.LAST_NUMBER else self._by_spelling
            keys = (lines_of.keys() & text_of.keys()) - {""}
            matches[likeness] = {text_of[key]: lines_of[key] for key in keys} | exact
            num_cases = sum(identifiers.counts[text] for text in matches[likeness])
            if 2 * num_cases > len(identifiers.texts):
                return likeness, matches[likeness]
        return max(matches.items(), key=lambda match: len(match[1]))

    def _add(self, cell: str, lines: list[int]) -> None:
        # A pathologist's 123/21 is no path.
        name = cell if cell.rpartition("/")[2].isdecimal() else _stem(cell)
        for text in {cell, name}:
            self._by_text[text].extend(lines)
        words = _words(name)
        self._by_spelling[_key(words, Likeness.SPELLING)].extend(lines)
        is_date_or_decimal = len(words) > 1 and all(map(str.isdecimal, words))
        if not is_date_or_decimal:
            self._by_number[_key(words, Likeness.LAST_NUMBER)].extend(lines)


def list_identifiers(cases: Mapping[str, FileRow]) -> Iterator[Identifiers]:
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
        yield Identifiers(SHARED_NAME, stems, is_group=True)
    starts = [[stem[: word.end()] for word in _WORD.finditer(stem)] or [""] for stem in stems]
    for count in range(1, min(max(map(len, starts)), _MAX_WORDS_OF_ID + 1)):
        place = f"first {count} words" if count > 1 else "first word"
        yield Identifiers(place, [of_stem[:count][-1] for of_stem in starts], is_group=True)


def are_short_numbers(cells: Iterable[str]) -> bool:
    """Return whether most cells are numbers that a counter or a measurement could have too."""
    distinct = set(cells) - {""}
    return 2 * sum(bool(_SHORT_NUMBER.fullmatch(cell)) for cell in distinct) > len(distinct)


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
