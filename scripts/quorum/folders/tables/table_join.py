"""Join a table to the cases by a stated key, or by whole names. In every other case, ask."""

import functools
import json
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import chain, groupby, islice, product

import pandas as pd

from quorum.cases.settings import FolderSettings, UnclearJoinError
from quorum.core.facts import Fact
from quorum.core.terminal import printable
from quorum.folders.sides import sides_in
from quorum.folders.tables.dates import DATE
from quorum.folders.tables.given_keys import given_keys
from quorum.folders.tables.identifiers import (
    LETTER,
    Cases,
    Key,
    LinesByCase,
    date_keys,
    matching_keys,
    name_in,
    names_in_path,
    words_in,
)
from quorum.folders.tables.labels import label_columns
from quorum.folders.tables.side_columns import SIDE, side_doubt, side_keys, sides_of_cases
from quorum.names.files import published_part
from quorum.names.spellings import plain_number
from quorum.spreadsheets import columns
from quorum.spreadsheets.cells import CONFLICT, is_missing, merge_cells
from quorum.spreadsheets.columns import find_column, find_columns, standard_columns
from quorum.spreadsheets.reading import column_name

_FOR_ALL = " for all images"
_CHOICE = re.compile(f"(?P<keys>.*?)(?: in (?P<folders>[^=]+/))?(?P<all>{_FOR_ALL})?", re.DOTALL)
_MAX_OFFERS = 4
_MAX_KEYS = 3
# ASSUME: numbers name images only if they are as long as a year, and a tenth of the cases have
# their own row's number in their path. Others match by chance, as ages do (choice).
_LONG_NUMBER = re.compile(r"\d{4}|\d+\D\d+\D\d+")
_MIN_AGREEING_SHARE = 0.1
_UNCLEAR_ORDER = "in the dates of the column {} or of the file names, day or month may be first"


@dataclass(frozen=True, eq=False)
class Join:
    """Which rows of the table called `name` belong to which case."""

    cases: Cases
    name: str
    table: pd.DataFrame
    settings: FolderSettings
    has_boxes: bool
    is_given: bool = False
    """Whether the user has passed the table for these cases, whose patients are decided."""
    keys: tuple[Key, ...] = ()
    folders: tuple[str, ...] = ()
    """If there are any, only the cases in these are joined."""
    is_for_all: bool = False
    """Whether the user says that a row holds for all images that it names."""

    def __str__(self) -> str:
        folders = f" in {', '.join(self.folders)}" if self.folders else ""
        return " + ".join(map(str, self.keys)) + folders + (_FOR_ALL if self.is_for_all else "")

    @property
    def column(self) -> str:
        """The column of its first key."""
        return self.keys[0].cells.source

    @functools.cached_property
    def labels(self) -> list[str]:
        """The columns that a classifier would learn."""
        return label_columns(self.table.to_dict("list"), self.settings)

    @property
    def other_columns(self) -> list[str]:
        """The columns that are none of its keys."""
        return list(self.table.columns.drop([key.cells.source for key in self.keys]))

    @functools.cached_property
    def lines(self) -> LinesByCase:
        """The lines that all keys give a case."""
        lines = {
            case: first.intersection(*(key.lines.get(case, ()) for key in self.keys[1:]))
            for case, first in self.keys[0].lines.items()
            if self.cases[case].path.startswith(self.folders or "")
        }
        return {case: each for case, each in lines.items() if each}

    @functools.cached_property
    def cells(self) -> dict[str, dict[str, str]]:
        """Each case's cells by their column, in the table's order; see `merge_cells`."""
        rows = self.table.to_dict("index")
        merged = {
            lines: {name: merge_cells(rows[line][name] for line in lines) for name in self.table}
            for lines in set(self.lines.values())
        }
        in_order = sorted(self.lines, key=lambda case: min(self.lines[case]))
        return {case: merged[self.lines[case]] for case in in_order}

    @functools.cached_property
    def shared(self) -> list[list[str]]:
        """The groups of cases that get the same rows."""
        groups = defaultdict(list)
        for case, lines in self.lines.items():
            groups[lines].append(case)
        return [group for group in groups.values() if len(group) > 1]

    @functools.cached_property
    def varying_columns(self) -> list[str]:
        """The columns, other than labels, in which the rows of one case differ."""
        others = (name for name in self.other_columns if name not in self.labels)
        return [
            name for name in others if any(row[name] == CONFLICT for row in self.cells.values())
        ]

    @functools.cached_property
    def contradictions(self) -> dict[str, set[tuple[str, ...]]]:
        """By column, the names from other cases' paths that a case's rows spell."""
        others = [name for name in self.other_columns if name not in self.labels]
        if not others:
            return {}
        known = {name for row in self.cases.values() for name in names_in_path(row.path) if name}
        return {
            column: names for column in others if (names := _foreign_names(self, column, known))
        }

    @functools.cached_property
    def date_doubts(self) -> dict[str, str]:
        """By column, why the dates in a case's rows may not be the date in its path."""
        keys = _keys_of_image_dates(self)
        agreeing = [key for key in keys if not _has_other_date(self, key)]
        settled = {
            key.names.source for key in agreeing if key.cells.source not in self.other_columns
        }
        doubts = {}
        for key in (key for key in keys if key.names.source not in settled):
            column = key.cells.source
            if key not in agreeing:
                doubts[column] = f"the column {column} names other images than {self.column} does"
            elif (key.cells.piece, key.names.piece) != (DATE, DATE):
                doubts[column] = _UNCLEAR_ORDER.format(column)
        return doubts

    @functools.cached_property
    def side_doubts(self) -> dict[str, str]:
        """By column, why a case's rows may be about its other side."""
        # One image may have boxes on both sides.
        if self.has_boxes and find_column([self.column], columns.IMAGE_COLUMNS):
            return {}
        keys = side_keys(self.cases, self.table.drop(columns=self.labels))
        doubts = {
            key.cells.source: side_doubt(key, self.table, self.lines, self.cases) for key in keys
        }
        return {column: doubt for column, doubt in doubts.items() if doubt}

    @property
    def extent(self) -> str:
        """How many cases get how many rows, with an example."""
        case, lines = next(iter(self.lines.items()))
        cells = " and ".join(f"'{self.table[key.cells.source][min(lines)]}'" for key in self.keys)
        num_rows = len(set().union(*set(self.lines.values())))
        return (
            f"{len(self.lines)} of {len(self.cases)} cases to {num_rows} of {len(self.table)} "
            f"rows, such as {self.cases[case].path} to {cells} in line {min(lines)}"
        )

    @property
    def fact(self) -> Fact:
        """The line that shows it in a folder's summary."""
        return join_fact(self.name, " + ".join(map(str, self.keys)), self.extent)


def find_join(
    cases: Cases,
    name: str,
    table: pd.DataFrame,
    settings: FolderSettings,
    *,
    has_boxes: bool = False,
    is_given: bool = False,
) -> Join:
    """Return the join that the setting `join_by` states, or else the one by whole names.

    The table is indexed by its lines. If it `has_boxes`, each row belongs to only one image.
    If it `is_given` with a flag, it surely is about the cases, so numbers may be names too.

    Raises:
        UnclearJoinError: If there is no such join, or a row may reach images that it isn't about.
    """
    join = _on_its_side(Join(cases, name, table, settings, has_boxes, is_given))
    cases = join.cases
    if choice := (settings.join_by or {}).get(name):
        join = _stated(join, choice)
    else:
        keys = given_keys(cases, table) if is_given else spelled_out_keys(cases, table)
        key = agreed_key(keys)
        if key is None:
            why = (
                "its IDs disagree, because they can be matched to the images in conflicting ways"
                if keys
                else "no column has the images' or patients' whole names, such as P007"
            )
            raise _question(join, why, _possible_joins(join, table))
        join = replace(join, keys=(key,))
    if doubt := _doubt(join, is_stated=bool(choice)):
        rival_columns = [name for name in join.contradictions if name not in join.side_doubts]
        others = _possible_joins(join, table[rival_columns])
        rivals = [other for other in others if _is_notable(other.lines, join.lines)]
        raise _question(join, doubt, [join, *rivals])
    return join


def check_class_join(join: Join) -> None:
    """Check the join of a table from which the cases get their classes or findings.

    Raises:
        UnclearJoinError: If a row may be about only one of a patient's images.
    """
    if doubt := _class_doubt(join):
        raise _question(join, doubt, [join])


def check_side_join(join: Join) -> None:
    """Check the join of a table whose cells may be learned, or learned from.

    Raises:
        UnclearJoinError: If a row is about another side than an image that gets it.
    """
    if join.side_doubts and not join.is_for_all:
        raise _question(join, next(iter(join.side_doubts.values())), [join])


def spelled_out_keys(cases: Cases, table: pd.DataFrame) -> list[Key]:
    """Return the columns that are headed as an ID or a file, and spell out names of the cases."""
    ids = table[find_columns(table, columns.KEY_COLUMNS)]
    return [key for key in matching_keys(cases, ids, tries_pieces=False) if key.is_spelled_out]


def agreed_key(keys: Sequence[Key]) -> Key | None:
    """Return the key that tells the most cases apart, unless another one contradicts it."""
    if not keys:
        return None
    # Of a column's keys, the widest shows all cases that may be meant.
    widest = (
        max(of_column, key=lambda key: (_num_distinct(key.lines), len(key.lines)))
        for _, of_column in groupby(keys, lambda key: key.cells)
    )
    finest = max(widest, key=lambda key: (_num_distinct(key.lines), -len(key.lines)))
    for other in keys:
        claimed = set().union(*set(other.lines.values()))
        for case, lines in finest.lines.items():
            others = other.lines.get(case, frozenset())
            if (lines - others) & claimed or (others and lines.isdisjoint(others)):
                return None
    return finest


def join_line(table_name: str, choice: str | None, settings: FolderSettings) -> str:
    """Return the line of a quorum.yaml that joins a table, or ignores it if there is no choice."""
    choices = {**(settings.join_by or {}), table_name: choice}
    return f"join_by: {json.dumps(choices, ensure_ascii=False)}"


def join_fact(table_name: str, key: str, extent: str) -> Fact:
    """Return the line that tells the user how a table was joined."""
    return Fact(
        "table", f"{table_name} is joined by {key}: {extent}", "to change it, see `join_by`"
    )


def _on_its_side(join: Join) -> Join:
    """Keep a table such as left_eyes.csv from the images of the other side."""
    side = sides_in([join.name]).get(join.name)
    if not side:
        return join
    side_of = sides_of_cases(join.cases)
    cases = {case: row for case, row in join.cases.items() if side_of[case] in ("", side)}
    if not cases:
        raise _question(join, f"its name says {side}, but no image is of that side", [])
    return replace(join, cases=cases)


def _stated(join: Join, choice: str) -> Join:
    match = _CHOICE.fullmatch(choice)
    assert match, "every part is optional"
    # A header may itself contain " + " or " = ", so headers are matched as a whole.
    headers = sorted((name for name in join.table if re.search("[+=]", name)), key=len)
    unit = "|".join([*map(re.escape, reversed(headers)), "(?! [+=] )."])
    terms = re.findall(rf"(((?>{unit})++)(?: = (.*?))?)(?: \+ |$)", match["keys"], re.I | re.S)
    for term, *sides in terms or [(choice, choice, "")]:
        header, place = map(column_name, sides)
        named = join.table[[name for name in join.table if header.endswith(name)]]
        matching = list(matching_keys(join.cases, named, tries_pieces=True))
        keys = [key for key in matching if str(key.cells) in (header, f"{DATE} of {header}")]
        keys = keys or [
            key
            for key in side_keys(join.cases, named)
            if str(key.cells) in (header, f"{SIDE} of {header}")
        ]
        exact = [key for key in keys if str(key.names) == place]
        keys = exact or [key for key in keys if place in ("", key.names.source)]
        key = agreed_key([key for key in keys if key.is_spelled_out] or keys)
        if key is None:
            why = f"`{term}` matches {'in several ways' if keys else 'no case'}"
            if any(each.is_date and each.cells.source == header for each in matching):
                why = _UNCLEAR_ORDER.format(header)
            raise _question(join, why, _possible_joins(join, named if keys else join.table))
        join = replace(join, keys=(*join.keys, key))
    folders = tuple(re.split("(?<=/), ", match["folders"])) if match["folders"] else ()
    stated = replace(join, folders=folders, is_for_all=bool(match["all"]))
    if not stated.lines:
        raise _question(join, f"`{choice}` matches no case", _possible_joins(join, join.table))
    return stated


def _doubt(join: Join, *, is_stated: bool = True) -> str:
    """Return why a row may reach an image that it isn't about; empty if it can't."""
    if join.is_for_all and not (join.has_boxes and join.shared):
        return ""
    if join.date_doubts:
        return next(iter(join.date_doubts.values()))
    for column, names in join.contradictions.items():
        is_rival_key = not names.isdisjoint(map(words_in, join.keys[0].names.owners))
        # One image may have boxes on both sides.
        describes_boxes = join.has_boxes and find_column([join.column], columns.IMAGE_COLUMNS)
        is_settled = is_stated if is_rival_key else describes_boxes
        if not is_settled:
            return f"the column {column} names other images than {join.column} does"
    origin = find_column(join.varying_columns, columns.SITE_COLUMNS + columns.PART_COLUMNS)
    if origin and not join.has_boxes:
        return f"rows with the same {join.column} differ in {origin}"
    if not join.shared:
        return _class_doubt(join) if join.has_boxes else ""
    namesakes = _namesakes(join)
    first, second, *_ = (join.cases[case].path for case in namesakes or join.shared[0])
    both = f"{first} and {second} would get the same row"
    if join.has_boxes:
        return f"{both} of boxes"
    if namesakes or not _is_by_patient(join):
        return f"{both}, but may be from different patients"
    for column, cells in product(join.labels, join.cells.values()):
        if cells[column] == CONFLICT:
            return f"the rows of {cells[join.column]} differ in {column}"
    return ""


def _class_doubt(join: Join) -> str:
    """Return why a row's class may not be that of a case that gets it; empty if it must be."""
    if join.is_for_all:
        return ""
    if join.side_doubts:
        return next(iter(join.side_doubts.values()))
    if join.shared:
        first, second, *_ = (join.cases[case].path for case in join.shared[0])
        return f"{first} and {second} would get their class from the same row"
    counters = find_columns(join.table, ["id|lesionid", *columns.COUNTER_COLUMNS])
    varying = [name for name in join.varying_columns if name not in counters]
    if varying and _is_by_patient(join):
        return f"rows with the same {join.column} differ in the column {varying[0]}"
    return ""


def _keys_of_image_dates(join: Join) -> list[Key]:
    """Return the best key of each column that dates the images, and not births, for example."""

    def num_agreeing(key: Key) -> int:
        shared = (lines & key.lines.get(case, set()) for case, lines in join.lines.items())
        return len(set().union(*shared))

    by_column = groupby(date_keys(join.cases, join.table), lambda key: key.cells.source)
    best = (max(keys, key=num_agreeing) for _, keys in by_column)
    return [
        key for key in best if num_agreeing(key) >= _MIN_AGREEING_SHARE * _num_distinct(join.lines)
    ]


def _has_other_date(join: Join, key: Key) -> bool:
    """Return whether any case gets a row with another date than its own."""
    of_case, of_line = key.names.texts, key.cells.texts
    return any(
        of_case[case] != of_line[line]
        for case in join.lines.keys() & of_case.keys()
        for line in join.lines[case]
        if line in of_line
    )


def _foreign_names(join: Join, column: str, known: set[tuple[str, ...]]) -> set[tuple[str, ...]]:
    """Return the `known` names that a column gives to cases whose paths lack them."""
    cells = join.table[column].to_dict()
    name_of = {
        cell: name for cell in set(cells.values()) if (name := _spelled(column, cell, known))
    }
    foreign = set()
    agreeing = set()
    for case, lines in join.lines.items():
        for name in filter(None, (name_of.get(cells[line]) for line in lines)):
            words = name_in(join.cases[case].path)
            if any(words[start : start + len(name)] == name for start in range(len(words))):
                agreeing.add(case)
            else:
                foreign.add(name)
    has_letters = any(LETTER.search(cell + "".join(name)) for cell, name in name_of.items())
    is_chance = not has_letters and len(agreeing) < _MIN_AGREEING_SHARE * len(join.lines)
    return set() if is_chance else foreign


def _spelled(column: str, cell: str, known: set[tuple[str, ...]]) -> tuple[str, ...] | None:
    """Return the `known` name in a cell. Under `visit` or `visit_no`, a 2 spells `visit2`."""
    headers = (column, columns.NUMBER_SUFFIX.sub("", column))
    texts = [f"{header} {plain_number(cell)}" for header in headers if LETTER.search(header)]
    if LETTER.search(cell) or _LONG_NUMBER.match(cell):
        texts.append(cell)
    names = (name for name in map(name_in, texts) if name in known)
    return None if is_missing(cell) else next(names, None)


def _is_by_patient(join: Join) -> bool:
    patient = standard_columns(join.table, join.settings.patient_column).get("patient")
    patient = patient or find_column(join.table, ["recordid"])
    return any(key.cells.source == patient or key.names.source == "patient" for key in join.keys)


def _namesakes(join: Join) -> list[str]:
    """Return some cases that share a row, but not their site, part, patient or parent folder."""
    if join.is_given and join.keys[0].names.source == "patient":
        return []
    for group in join.shared:
        rows = ((case, join.cases[case]) for case in group)
        by_origin = {
            (row.site, published_part(row.part), row.patient, _parent_folder(join, case)): case
            for case, row in rows
        }
        if len(by_origin) > 1:
            return list(by_origin.values())
    return []


def _parent_folder(join: Join, case: str) -> str:
    """Return the path of the folder in which a case has the name that the first key matches."""
    names = join.keys[0].names
    folders = join.cases[case].path.split("/")[:-1]
    if depth := re.fullmatch(r"folder (\d+)", names.source):
        folders = folders[: int(depth[1]) - 1]
    elif names.source == "patient":
        above, found, _ = join.cases[case].path.partition(join.cases[case].patient)
        folders = above.split("/")[:-1] if found else []
    return "".join(f"{folder}/" for folder in folders)


def _num_distinct(lines: LinesByCase) -> int:
    return len(set(lines.values()))


def _possible_joins(join: Join, table: pd.DataFrame) -> list[Join]:
    """Return the likeliest joins by one column. They are only offered."""

    def rank(key: Key) -> tuple[int, ...]:
        name = key.cells.source
        is_named = bool(find_column([name], columns.PERSON_COLUMNS + columns.IMAGE_COLUMNS))
        is_id = key.is_spelled_out or bool(find_column([name], columns.KEY_COLUMNS))
        weight = (1 + 2 * is_id) * (2 + is_named) * (1 if _counts_rows(table[name]) else 3)
        score = weight * _num_distinct(key.lines)
        is_group = key.names.source.startswith(("patient", "folder"))
        return score, not key.cells.piece, len(key.lines), is_group

    skipped = [*join.labels, *find_columns(table, columns.CATEGORY_COLUMNS)]
    keys = matching_keys(join.cases, table[table.columns.difference(skipped)], tries_pieces=True)
    ranked = sorted(keys, key=rank, reverse=True)
    best = {key.cells.source: key.lines for key in reversed(ranked)}
    notable = (key for key in ranked if _is_notable(key.lines, best[key.cells.source]))
    return _first_distinct(replace(join, keys=(key,)) for key in notable)


def _is_notable(lines: LinesByCase, beside: LinesByCase) -> bool:
    # Any number, such as an age, matches a few files.
    return 4 * _num_distinct(lines) > _num_distinct(beside)


def _counts_rows(cells: pd.Series) -> bool:
    return bool((pd.to_numeric(cells, errors="coerce").diff().iloc[1:] == 1).all())


def _settled(join: Join) -> Iterator[Join]:
    """Yield a join or, if it is in doubt, those that say more."""
    if not (_doubt(join) or _class_doubt(join)):
        yield join
        return
    further = find_columns(join.other_columns, columns.KEY_COLUMNS + columns.CATEGORY_COLUMNS)
    further += [*join.side_doubts, *join.date_doubts, *join.contradictions, *join.varying_columns]
    yield from _narrowed(join, further)
    if not (join.side_doubts or (join.has_boxes and join.shared)):
        yield replace(join, is_for_all=True)


def _narrowed(join: Join, further: Iterable[str]) -> Iterator[Join]:
    """Yield the likeliest joins that add one of the `further` columns, or a folder."""
    table = join.table[sorted(set(further)) if len(join.keys) < _MAX_KEYS else []]
    keys = list(matching_keys(join.cases, table, tries_pieces=True))
    values = [*join.labels, *find_columns(table, columns.CLINICAL_COLUMNS)]
    whole = (key for key in keys if key.is_spelled_out or key.cells.source not in values)
    by_name = [replace(join, keys=(*join.keys, key)) for key in whole if not key.cells.piece]
    by_side = (key for key in side_keys(join.cases, table) if key.cells.source in join.side_doubts)
    narrower = [replace(join, keys=(*join.keys, key)) for key in by_side]
    narrower = [each for each in narrower if each.lines != join.lines]
    narrower += (replace(join, keys=(*join.keys, key)) for key in keys if key.is_date)
    # A side that is coded as 1 or 2 also matches one of each patient's many slices.
    narrower += (
        each
        for each in by_name
        if each.lines != join.lines and 10 * len(each.lines) > len(join.lines)
    )
    if not join.folders:
        folders = sorted({_parent_folder(join, case) for case in _namesakes(join)} - {""})
        folders.sort(key=lambda path: (path.split("/")[-2] not in join.name, "train" not in path))
        narrower += (replace(join, folders=(folder,)) for folder in folders)
    narrower.sort(key=lambda each: _num_distinct(each.lines), reverse=True)
    notable = (each for each in narrower if _is_notable(each.lines, join.lines))
    for each in _first_distinct(notable)[:2]:
        yield from islice(_settled(each), 1)


def _first_distinct(joins: Iterable[Join]) -> list[Join]:
    distinct: list[Join] = []
    for join in joins:
        if all(join.lines != other.lines for other in distinct):
            distinct.append(join)
        if len(distinct) == _MAX_OFFERS:
            break
    return distinct


def _question(join: Join, why: str, candidates: Sequence[Join]) -> UnclearJoinError:
    likely = map(_settled, candidates)
    # Any column may number a patient's images, but a score of 1 or 2 matches them just as well.
    possible = (_narrowed(each, each.other_columns) for each in candidates[:1] if each.shared)
    answers = []
    for offer in _first_distinct(chain(*likely, *possible)):
        caution = (
            "; this column may only count the rows"
            if _counts_rows(join.table[offer.column])
            else ""
        )
        line = join_line(join.name, str(offer), join.settings)
        answers.append(printable(f"{line}  # joins {offer.extent}{caution}"))
    return UnclearJoinError(
        f"it is unclear which row of {join.name} belongs to which image: {why}",
        "a column `image` with the image files' names, or to be told which column of the table "
        "identifies the images",
        *answers,
        printable(f"{join_line(join.name, None, join.settings)}  # ignores the table"),
    )
