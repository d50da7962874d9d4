"""Join a spreadsheet to the cases: by the right column, or not at all.

Every column is matched to everything that identifies the cases. Of the joins that are safe, the
one that tells the most cases apart is used. If a plausible rival gives any case another row, the
user is asked. So the order of rows and columns never decides.
"""

import enum
import functools
import json
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain

import pandas as pd

from quorum.core.errors import InputError, check_name
from quorum.folders.facts import Fact
from quorum.folders.file_table import FileRow
from quorum.folders.names import PART_NAME
from quorum.folders.parsers.spreadsheets import Spreadsheet, column_name
from quorum.folders.settings import SETTINGS_FILE, FolderSettings, OpenQuestionError
from quorum.folders.tables import columns
from quorum.folders.tables.cells import CONFLICT
from quorum.folders.tables.columns import find_column, find_columns, standard_columns
from quorum.folders.tables.identifiers import (
    SHARED_NAME,
    ColumnIndex,
    Identifiers,
    Likeness,
    list_identifiers,
)

# ASSUME: up to ten numbered folders may be classes or visits, and match IDs by chance (choice).
_MAX_CHANCE_MATCHES = 10
# ASSUME: in a column of IDs, up to a tenth of the cells may be blank or mistyped (choice).
_MIN_DISTINCT_SHARE = 0.9
_MAX_OFFERS = 4
_NO_IDS = (
    *columns.CLASS_COLUMNS,
    *columns.CLINICAL_COLUMNS,
    *columns.PART_COLUMNS,
    *columns.SITE_COLUMNS,
)
_CORRECT_SETTING = f"correct `join_by` in {SETTINGS_FILE}"


class _Trust(enum.IntEnum):
    """How surely a column's name says that it identifies cases."""

    COUNTER = enum.auto()
    UNKNOWN = enum.auto()
    ID = enum.auto()
    CASE = enum.auto()
    PATIENT = enum.auto()
    IMAGE = enum.auto()


_NAMES_BY_TRUST = {
    _Trust.COUNTER: columns.COUNTER_COLUMNS,
    _Trust.ID: ("id",),
    _Trust.CASE: columns.CASE_COLUMNS,
    _Trust.PATIENT: columns.PATIENT_COLUMNS,
    _Trust.IMAGE: columns.IMAGE_COLUMNS,
}


@dataclass(frozen=True, eq=False)
class Join:
    """The rows of a table that belong to cases.

    Attributes:
        column: The column that names the cases.
        is_by_group: Whether it names their patients, folders, or the start of their files' names.
        num_groups: How many of its different cells name a case.
        cells: The row of each case that has one, by the case's name. Where a case's rows differ,
            the cell is `CONFLICT`.
        fact: The column and an example, for the user.
    """

    column: str
    is_by_group: bool
    num_groups: int
    cells: Mapping[str, Mapping[str, str]]
    fact: Fact


def find_join(
    cases: Mapping[str, FileRow],
    file: Spreadsheet,
    table: pd.DataFrame,
    settings: FolderSettings,
    *,
    needs_classes: bool = False,
) -> Join | None:
    """Return the join in the setting `join_by`, or else one that names over half of the cases.

    Args:
        cases: A row of each case, by the case's name.
        file: The spreadsheet. One such as `test.csv` is only joined to the cases in that part.
        table: Its cells.
        settings: What the user said.
        needs_classes: Whether only a table can give the cases something to learn.

    Raises:
        InputError: If plausible joins disagree, the only one is doubtful, or the setting is wrong.
    """
    cases = _in_part_of(file, cases)
    if not cases:
        return None
    search = _Search(cases, file, table, settings)
    if choice := (settings.join_by or {}).get(file.name):
        return search.to_join(search.follow(choice))
    best = search.choose(needs_classes=needs_classes)
    return search.to_join(best) if best else None


def parse_choice(choice: str) -> tuple[str, str]:
    """Return the column and the place, if any, of a `join_by` such as `patient_id = folder 1`."""
    header, _, place = choice.partition(" = ")
    return column_name(header), place


def join_line(table_name: str, choice: str | None, settings: FolderSettings) -> str:
    """Return the line of a quorum.yaml that says how to join a table, and keeps the others."""
    choices = {**(settings.join_by or {}), table_name: choice}
    return f"join_by: {json.dumps(choices, ensure_ascii=False)}"


def join_fact(table_name: str, column: str, extent: str, example: str) -> Fact:
    """Return the line that tells the user how a table was joined."""
    text = f"{table_name} is joined by its column {column} to {extent}, such as {example}"
    return Fact("table", text, "to change it, see `join_by`")


def join_example(path: str, cell: str, line: int) -> str:
    """Return a phrase that says which row a file gets."""
    return f"{path} to '{cell}' in line {line}"


@dataclass(frozen=True, eq=False)
class _Candidate:
    """A possible join: one column, matched to one kind of identifier."""

    column: ColumnIndex
    identifiers: Identifiers
    likeness: Likeness
    lines_of: Mapping[str, Sequence[int]]
    """The table's lines for each text of the identifiers that has some."""
    num_named: int
    """The most distinct cells in any of the table's columns of patients or images."""

    @property
    def num_used(self) -> int:
        return len(self.lines_of)

    @property
    def rank(self) -> tuple[bool, int, int]:
        return self.names_most_cases, self.num_used, self.trust

    @functools.cached_property
    def names_most_cases(self) -> bool:
        num_cases = sum(self.identifiers.counts[text] for text in self.lines_of)
        return 2 * num_cases > len(self.identifiers.texts)

    @property
    def is_extensive(self) -> bool:
        """Whether it names most cases, and by more cells than a few folders of classes have."""
        num_by_chance = min(self.column.num_distinct // 2, _MAX_CHANCE_MATCHES)
        return self.names_most_cases and self.num_used > num_by_chance

    @functools.cached_property
    def trust(self) -> _Trust:
        for trust, names in _NAMES_BY_TRUST.items():
            is_apt = not (trust is _Trust.IMAGE and self.identifiers.is_group)
            if is_apt and find_columns([self.column.name], names):
                return trust
        return _Trust.UNKNOWN

    @property
    def is_by_shared_name(self) -> bool:
        """Such a match says little, since each folder may number its files from 1."""
        return self.identifiers.place == SHARED_NAME

    @property
    def may_be_chance(self) -> bool:
        return self.column.is_numeric or self.likeness is Likeness.LAST_NUMBER

    @property
    def is_safe(self) -> bool:
        """Whether it may be used without asking, if it has no rival."""
        if not self.names_most_cases or self.likeness is Likeness.LAST_NUMBER:
            return False
        is_whole_name = not self.identifiers.is_group and self.likeness is Likeness.SPELLING
        if not self.may_be_chance:
            return is_whole_name or self.trust >= _Trust.ID
        if is_whole_name and not self.column.is_consecutive:
            return self.trust > _Trust.COUNTER
        # Beside a column of patients or images that could do its job, `id` often counts the rows.
        has_alternative = self.num_named >= _MIN_DISTINCT_SHARE * self.num_used
        is_trusted = self.trust >= (_Trust.CASE if has_alternative else _Trust.ID)
        is_telling = is_whole_name or (self.is_extensive and not self.is_by_shared_name)
        return is_trusted and is_telling

    def rivals(self, best: "_Candidate") -> bool:
        """Return whether the user may have meant this join instead of the best one."""
        if self.is_safe and self.identifiers.is_group:
            return True
        if self.column is best.column:
            return self._rivals_place(best)
        if self.num_used >= best.num_used:
            return True
        return self.trust > _Trust.COUNTER and self._rivals_with_fewer_matches(best)

    def _rivals_place(self, best: "_Candidate") -> bool:
        # A 7 is more likely patient_007 than 7.png, however many files match.
        if self.likeness is Likeness.PATIENT_NUMBER and best.trust < _Trust.IMAGE:
            return True
        return self.rank > best.rank if self.is_by_shared_name else self.rank >= best.rank

    def _rivals_with_fewer_matches(self, best: "_Candidate") -> bool:
        could_name_all = self.column.num_distinct >= _MIN_DISTINCT_SHARE * best.num_used
        names_many = self.names_most_cases and self.num_used > _MAX_CHANCE_MATCHES
        is_comparable = names_many or 2 * self.num_used > best.num_used
        if is_comparable and (could_name_all or best.trust < _Trust.PATIENT):
            return True
        if not best.may_be_chance:
            return False
        # The best column may be a counter, which names even the cases that the table lacks.
        is_credible = self.trust >= _Trust.CASE or not self.may_be_chance
        if could_name_all and (is_credible or best.trust is not _Trust.PATIENT):
            return True
        if best.identifiers.is_group:
            return self.trust is _Trust.PATIENT
        return self.identifiers.is_group and (names_many or not self.may_be_chance)

    def first_dispute(self, other: "_Candidate") -> int | None:
        """Return the index of the first case for which two joins have no row in common."""
        text_of = {line: text for text, lines in other.lines_of.items() for line in lines}
        agreed = {
            (text, text_of.get(line)) for text, lines in self.lines_of.items() for line in lines
        }
        pairs = zip(self.identifiers.texts, other.identifiers.texts, strict=True)
        for index, (text, other_text) in enumerate(pairs):
            has_both = text in self.lines_of and other_text in other.lines_of
            if has_both and (text, other_text) not in agreed:
                return index
        return None

    def disputes(self, other: "_Candidate") -> bool:
        return self is not other and self.first_dispute(other) is not None


@dataclass(frozen=True, eq=False)
class _Search:
    """Chooses among the possible joins of one table."""

    cases: Mapping[str, FileRow]
    file: Spreadsheet
    table: pd.DataFrame
    settings: FolderSettings

    def choose(self, *, needs_classes: bool) -> _Candidate | None:
        targets = filter(None, [self.settings.class_column, *(self.settings.findings or ())])
        skipped = {*find_columns(self.table, _NO_IDS), *map(column_name, targets)}
        candidates = self._candidates(sorted(set(self.table) - skipped))
        safe = [join for join in candidates if join.is_safe]
        if not safe:
            self._refuse_doubtful(candidates, needs_classes=needs_classes)
            return None

        # A match of words, such as P007 or 7.png, overrules mere numbers.
        anchor = next((join for join in safe if not join.may_be_chance), None)

        def stands(join: _Candidate) -> bool:
            return not (anchor and join.may_be_chance and join.disputes(anchor))

        best = next(filter(stands, safe))
        self._refuse_rivals(
            best, filter(stands, (join for join in candidates if join.rivals(best)))
        )
        return best

    def follow(self, choice: str) -> _Candidate:
        name, place = parse_choice(choice)
        check_name(name, self.table, "column", _CORRECT_SETTING)
        candidates = self._candidates([name], place)
        if not candidates:
            what = f"the column {name} of {self.file.name} names none of the cases"
            raise InputError(
                what, "the names of their files, folders or patients", _CORRECT_SETTING
            )
        best = candidates[0]
        self._refuse_rivals(best, (join for join in candidates if join.rivals(best)))
        return best

    def to_join(self, chosen: _Candidate) -> Join | None:
        rows = self.table.to_dict("index")
        scopes = dict(self._scopes(chosen))
        keys = list(zip(chosen.identifiers.texts, *scopes.values(), strict=True))

        def own_lines(text: str, *folders: str) -> Sequence[int]:
            lines = chosen.lines_of.get(text, ())
            for column, folder in zip(scopes, folders, strict=True):
                lines = [line for line in lines if folder in ("", rows[line][column].casefold())]
            return lines

        lines_of = {key: lines for key in dict.fromkeys(keys) if (lines := own_lines(*key))}
        if not lines_of:
            return None
        column = chosen.column.name
        row_of = {key: _merge([rows[line] for line in lines_of[key]], column) for key in lines_of}
        key_of = {name: key for name, key in zip(self.cases, keys, strict=True) if key in row_of}
        cells = {name: row_of[key] for name, key in key_of.items()}

        extent = f"{len(cells)} of {len(self.cases)} cases"
        if num_spare := len(rows.keys() - set(chain.from_iterable(lines_of.values()))):
            extent += f" (rows without a case: {num_spare})"
        name, key = next(iter(key_of.items()))
        line = lines_of[key][0]
        example = join_example(self.cases[name].path, rows[line][column], line)
        fact = join_fact(self.file.name, column, extent, example)
        return Join(column, chosen.identifiers.is_group, chosen.num_used, cells, fact)

    @functools.cached_property
    def _identifiers(self) -> list[Identifiers]:
        return list(list_identifiers(self.cases))

    def _candidates(self, names: Iterable[str], place: str = "") -> list[_Candidate]:
        """Return the joins of some columns that name any case, the best first."""
        distinct: dict[tuple[object, ...], Identifiers] = {}
        for identifiers in self._identifiers:
            if place in ("", identifiers.place):
                distinct.setdefault((identifiers.is_group, *identifiers.texts), identifiers)
        named = find_columns(self.table, columns.PATIENT_COLUMNS + columns.IMAGE_COLUMNS)
        num_named = max((self.table[name].nunique() for name in named), default=0)
        joins = (
            _Candidate(column, identifiers, *column.match(identifiers), num_named)
            for column in (ColumnIndex(self.table[name]) for name in names)
            for identifiers in distinct.values()
        )
        matching = (join for join in joins if join.num_used)
        return sorted(matching, key=lambda join: join.rank, reverse=True)

    def _scopes(self, chosen: _Candidate) -> Iterator[tuple[str, list[str]]]:
        """Yield the column of sites or parts, with the folder of each case whose ID is in several.

        Two hospitals may each have a patient 1.
        """
        standard = standard_columns(self.table)
        for column in (standard[meaning] for meaning in ("site", "part") if meaning in standard):
            values = set(self.table[column].str.casefold()) - {""}
            for level in self._identifiers:
                if level.place.startswith("folder") and values & level.counts.keys():
                    yield column, _where_shared(chosen.identifiers.texts, level.texts)
                    break

    def _refuse_rivals(self, best: _Candidate, rivals: Iterable[_Candidate]) -> None:
        offers = [best]
        for rival in rivals:
            if len(offers) < _MAX_OFFERS and all(map(rival.disputes, offers)):
                offers.append(rival)
        if len(offers) == 1:
            return
        index = best.first_dispute(offers[1])
        first, second = (
            f"the column {join.column.name} joins {self._example(join, index)}"
            for join in offers[:2]
        )
        offers.sort(key=lambda join: join.trust, reverse=True)
        raise OpenQuestionError(
            f"it is unclear which row of {self.file.name} belongs to which image: {first}, "
            f"but {second}",
            "to be told which is right",
            *map(self._line, offers),
        )

    def _refuse_doubtful(self, candidates: Iterable[_Candidate], *, needs_classes: bool) -> None:
        has_classes = bool(find_column(self.table, columns.CLASS_COLUMNS))

        def is_worth_asking(join: _Candidate) -> bool:
            if has_classes and needs_classes:
                return join.names_most_cases
            return join.is_extensive and (
                join.trust >= _Trust.ID or (has_classes and not join.is_by_shared_name)
            )

        doubtful = list(filter(is_worth_asking, candidates))
        if not doubtful:
            return
        best = doubtful[0]
        self._refuse_rivals(best, (join for join in doubtful if join.rivals(best)))
        raise OpenQuestionError(
            f"no column of {self.file.name} clearly names the images, though {best.column.name} "
            f"would join {self._example(best)}",
            "to be told whether that is right",
            self._line(best),
            join_line(self.file.name, None, self.settings),
        )

    def _line(self, join: _Candidate) -> str:
        choice = f"{join.column.name} = {join.identifiers.place}"
        return join_line(self.file.name, choice, self.settings)

    def _example(self, join: _Candidate, index: int | None = None) -> str:
        """Return which row the case with an index gets; by default, the first that gets one."""
        texts = join.identifiers.texts
        if index is None:
            index = next(index for index, text in enumerate(texts) if text in join.lines_of)
        line = join.lines_of[texts[index]][0]
        path = list(self.cases.values())[index].path
        return join_example(path, self.table.loc[line, join.column.name], line)


def _in_part_of(file: Spreadsheet, cases: Mapping[str, FileRow]) -> Mapping[str, FileRow]:
    """Return the cases in the folders that a table is named after, if any; or else all."""
    parts = _parts_in(file.name)
    if not parts:
        return cases
    in_part = {
        name: row
        for name, row in cases.items()
        if parts & _parts_in(row.part or row.path.rpartition("/")[0])
    }
    return in_part or cases


def _parts_in(name: str) -> set[str]:
    words = re.findall("[A-Z]?[a-z]+|[A-Z]+", name)
    # Three letters are the same in `val` and `validation`.
    return {word[:3].lower() for word in words if PART_NAME.fullmatch(word)}


def _where_shared(ids: Sequence[str], folders: Sequence[str]) -> list[str]:
    """Return each case's folder if its ID occurs in another folder too, and else a blank."""
    pairs = list(zip(ids, folders, strict=True))
    folders_of = defaultdict(set)
    for text, folder in pairs:
        folders_of[text].add(folder)
    return [folder if len(folders_of[text]) > 1 else "" for text, folder in pairs]


def _merge(rows: Sequence[Mapping[str, str]], id_column: str) -> dict[str, str]:
    merged = dict(rows[0])
    for row in rows[1:]:
        for name, cell in row.items():
            if cell not in ("", merged[name]) and name != id_column:
                merged[name] = CONFLICT if merged[name] else cell
    return merged
