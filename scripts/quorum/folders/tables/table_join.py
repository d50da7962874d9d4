"""Join a spreadsheet to the cases: by the right column, or not at all.

A column is a candidate if it could be a key, and names some of the cases. If the candidates agree
and one of them clearly names most cases, the table is joined. Otherwise the user is asked.
"""

import json
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

import pandas as pd

from quorum.core.errors import InputError, check_name
from quorum.folders.facts import Fact
from quorum.folders.parsers.spreadsheets import Spreadsheet, column_name
from quorum.folders.settings import SETTINGS_FILE, FolderSettings, OpenQuestionError
from quorum.folders.tables.columns import (
    CATEGORY_COLUMNS,
    CLASS_COLUMNS,
    MAX_CATEGORIES,
    find_column,
    standard_columns,
)
from quorum.folders.tables.identifiers import (
    MIN_DISTINCT_SHARE,
    Cases,
    Lines,
    Match,
    list_matches,
    split_by_part,
)

# ASSUME: a measurement whose values rarely repeat fills at most a fifth of its range, so it names
# at most that share of numbered cases (the birthday problem, for a tenth of repeats).
_MAX_CHANCE_SHARE = 0.2
_MAX_OFFERS = 4
_SCOPES = ("site", "part")


@dataclass(frozen=True, eq=False)
class Join:
    """A spreadsheet, the match that joins it, and the lines of each case that has some."""

    name: str
    table: pd.DataFrame
    key: Match
    lines: Mapping[str, Lines]
    fact: Fact


def find_joins(
    cases: Cases, files: Sequence[Spreadsheet], settings: FolderSettings, *, needs_classes: bool
) -> Iterator[Join]:
    """Yield each join that `find_join` finds.

    Raises:
        InputError: As `find_join` does. If the cases need classes and no table is joined, also if
            a table of classes names only a few of them.
    """
    for file in files:
        if join := find_join(cases, file, settings):
            needs_classes = False
            yield join
    for file in files:
        if needs_classes and find_column(file.columns, CLASS_COLUMNS):
            ids = (match for match in list_matches(cases, file.read()) if match.column.has_ids)
            offers = [
                match for match in ids if match.share > _MAX_CHANCE_SHARE or not match.may_be_chance
            ]
            if offers:
                raise _question(offers, file, settings)


def find_join(cases: Cases, file: Spreadsheet, settings: FolderSettings) -> Join | None:
    """Return the join in the setting `join_by`, or else the one on which the candidates agree.

    Raises:
        InputError: If the candidates disagree or are all doubtful, or the setting is wrong.
    """
    table = file.read()
    own, *other_parts = split_by_part(cases, file.name)
    keys = _find_keys(own, table, file, settings)
    if other_parts and not keys:
        keys, other_parts = _find_keys(cases, table, file, settings), []
    lines = _lines_of_cases(keys, table) if keys else {}
    if not lines:
        return None
    for part in other_parts:
        matches = [key.among(part) for key in keys]
        more = _lines_of_cases(matches, table) if all(m.lines_of for m in matches) else {}
        # A part that claims the same rows has numbered its cases anew.
        if _all_lines(more).isdisjoint(_all_lines(lines)):
            lines |= more

    extent = f"{len(lines)} of {len(cases)} cases"
    if num_spare := len(table) - len(_all_lines(lines)):
        extent += f" (rows without a case: {num_spare})"
    name, first_lines = next(iter(lines.items()))
    example = keys[0].column.example(cases[name].path, min(first_lines))
    columns = " and ".join(key.column.name for key in keys)
    return Join(file.name, table, keys[0], lines, join_fact(file.name, columns, extent, example))


def parse_choice(choice: str) -> list[tuple[str, str]]:
    """Return each column and its place, if any, in a `join_by` such as `id = folder 1 + visit`."""
    terms = (term.partition(" = ") for term in choice.split(" + "))
    return [(column_name(header), place) for header, _, place in terms]


def join_line(table_name: str, keys: Sequence[Match], settings: FolderSettings) -> str:
    """Return the line of a quorum.yaml that joins a table by some keys, or ignores it if none."""
    choice = " + ".join(f"{key.column.name} = {key.identifiers.place}" for key in keys)
    choices = {**(settings.join_by or {}), table_name: choice or None}
    return f"join_by: {json.dumps(choices, ensure_ascii=False)}"


def join_fact(table_name: str, column: str, extent: str, example: str) -> Fact:
    """Return the line that tells the user how a table was joined."""
    text = f"{table_name} is joined by its column {column} to {extent}, such as {example}"
    return Fact("table", text, "to change it, see `join_by`")


def _find_keys(
    cases: Cases, table: pd.DataFrame, file: Spreadsheet, settings: FolderSettings
) -> list[Match]:
    if choice := (settings.join_by or {}).get(file.name):
        chosen = (_chosen_matches(cases, table, file, *term) for term in parse_choice(choice))
        return [_agreed(matches, file, settings) for matches in chosen]
    candidates = _candidates(list_matches(cases, table))
    if not candidates:
        return []
    key = _agreed(candidates, file, settings)
    if any(map(_is_clear, candidates)):
        return [key]
    if key.names_most and (key.column.has_id_name or find_column(table, CLASS_COLUMNS)):
        raise _question([key], file, settings)
    return []


def _chosen_matches(
    cases: Cases, table: pd.DataFrame, file: Spreadsheet, column: str, place: str
) -> list[Match]:
    fix = f"correct `join_by` in {SETTINGS_FILE}"
    check_name(column, table, "column", fix)
    matches = list_matches(cases, table[[column]])
    matches = [match for match in matches if place in ("", match.identifiers.place)]
    if not matches:
        what = f"the column {column} of {file.name} names none of the cases"
        raise InputError(what, "the names of their files, folders or patients", fix)
    return _candidates(matches) or [match for match in matches if match.names_most] or matches


def _candidates(matches: Iterable[Match]) -> list[Match]:
    keys = [match for match in matches if _could_be_key(match) and match.share > _MAX_CHANCE_SHARE]
    clear = list(filter(_is_clear, keys))

    def is_overruled(match: Match, by: Match) -> bool:
        if match.column is by.column and by in clear and match not in clear:
            return match.size <= by.size or not by.may_be_chance
        # Names such as P007 or 7.png don't match by chance, as mere numbers may.
        return match.may_be_chance and not by.may_be_chance and bool(match.disputed_case(by))

    return [match for match in keys if not any(is_overruled(match, by) for by in keys)]


def _could_be_key(match: Match) -> bool:
    """Return whether a column has enough different values, unlike ages, visits or classes."""
    column = match.column
    if not column.is_numeric and find_column([column.name], CATEGORY_COLUMNS):
        return False
    num_rows, num_names = len(column.cells), len(match.identifiers.counts)
    num_values = len(column.lines_by_key(match.likeness)) if match.is_loose else column.num_distinct
    num_ids = num_values if column.has_id_name and not match.identifiers.may_be_serial else num_rows
    if match.identifiers.is_group and num_names <= min(num_ids // 2, MAX_CATEGORIES):
        # So few folders may be classes or visits.
        return column.has_ids and not match.may_be_chance
    # An ID may have several rows, unless there is exactly one row for each name.
    may_repeat = not match.may_be_chance or (column.has_repeated_ids and num_rows != num_names)
    return may_repeat or num_values >= MIN_DISTINCT_SHARE * min(num_rows, num_names)


def _is_clear(match: Match) -> bool:
    is_telling = match.column.has_ids and not match.identifiers.may_be_serial
    return match.names_most and not match.is_loose and (is_telling or not match.column.is_numeric)


def _agreed(candidates: Sequence[Match], file: Spreadsheet, settings: FolderSettings) -> Match:
    """Return the candidate that tells the most cases apart, or ask if another disagrees with it."""
    finest = max(candidates, key=lambda match: (match.size, match.plausibility))
    if any(map(finest.disputed_case, candidates)):
        raise _question(candidates, file, settings)
    return finest


def _question(
    matches: Iterable[Match], file: Spreadsheet, settings: FolderSettings
) -> OpenQuestionError:
    offers: list[Match] = []
    for match in sorted(matches, key=lambda match: match.plausibility, reverse=True):
        if len(offers) < _MAX_OFFERS and all(map(match.disputed_case, offers)):
            offers.append(match)
    first = offers[0]
    case = first.disputed_case(offers[1]) if offers[1:] else next(iter(first.lines))
    examples = ", but ".join(
        f"the column {match.column.name} joins {match.example(case)}" for match in offers[:2]
    )
    return OpenQuestionError(
        f"it is unclear which row of {file.name} belongs to which image: {examples}",
        "to be told which is right" if offers[1:] else "to be told whether that is right",
        *(join_line(file.name, [match], settings) for match in offers),
        join_line(file.name, [], settings),
    )


def _lines_of_cases(keys: Sequence[Match], table: pd.DataFrame) -> dict[str, Lines]:
    """Return the lines that all keys give each case, within the site or part that it lies in."""
    key, *further_keys = keys
    lines = dict(key.lines)
    for other in further_keys:
        lines = {name: lines[name] & other.lines[name] for name in lines if name in other.lines}
    scopes = [name for meaning, name in standard_columns(table).items() if meaning in _SCOPES]
    for scope in list_matches(key.cases, table[scopes]) if scopes else ():
        if scope.identifiers.place.startswith("folder") and not scope.is_loose:
            # Two hospitals may each have a patient 1.
            ids = key.identifiers.texts
            num_folders = Counter(
                text for text, _ in set(zip(ids, scope.identifiers.texts, strict=True))
            )
            for name, text in zip(key.cases, ids, strict=True):
                if name in lines and num_folders[text] > 1:
                    lines[name] &= scope.lines.get(name, frozenset())
    return {name: of_case for name, of_case in lines.items() if of_case}


def _all_lines(lines: Mapping[str, Lines]) -> set[int]:
    return set().union(*set(lines.values()))
