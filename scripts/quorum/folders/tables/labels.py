"""Decide what a classifier learns from a folder: each case's class, or its findings."""

import difflib
import math
import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import TypeAlias

from quorum.cases.settings import SETTINGS_FILE, FolderSettings, OpenQuestionError, rename_line
from quorum.core.errors import InputError, check_name
from quorum.core.facts import Fact, counted, joined
from quorum.folders.file_table import FileRow, FileTable
from quorum.folders.sides import sides_of_images
from quorum.folders.tables.side_columns import sides_of_headers
from quorum.names.findings import SEPARATOR, possible_findings, split_findings, standard_classes
from quorum.names.spellings import plain_number, spelling_key, usual_spellings
from quorum.spreadsheets.cells import Mark, are_measurements, is_missing, parse_column, read_marks
from quorum.spreadsheets.columns import (
    BOX_COLUMNS,
    CLASS_COLUMNS,
    CLINICAL_COLUMNS,
    COUNTER_COLUMNS,
    find_column,
    find_columns,
)
from quorum.spreadsheets.reading import column_name

Columns: TypeAlias = Mapping[str, Sequence[str]]
"""The cells of a table, by the name of their column."""

# These may hold 0 and 1 too, but aren't findings.
_BOOKKEEPING_COLUMNS = ("k?fold", "(is)?(train|val|valid|test)", "id", *COUNTER_COLUMNS)
_NO_BOXES = "boxes that are in a single column aren't read"
_TARGETS = {"positive": 1.0, "negative": 0.0, "unknown": math.nan}
# ASSUME: a class may be a typing error if a class that is five times as frequent has nearly the
# same letters (choice).
_TYPO_RARITY = 5
_TYPO_SIMILARITY = 0.8
_MAX_COMPARED_CLASSES = 100


def assign_labels(rows: Sequence[FileRow], table: FileTable, settings: FolderSettings) -> list[str]:
    """Turn cells into `category` and `labels`, and note in the table how they were understood.

    Args:
        rows: The first row of each case. They are changed in place.
        table: The table that they are in.
        settings: What the user said about the columns and cells.

    Returns:
        The columns that became the classes or findings; none if the cases keep their `category`.

    Raises:
        InputError: If the settings name a column that doesn't suit, or there is nothing to learn
            but a quantity or boxes.
    """
    names = dict.fromkeys(name for row in rows for name in row.cells or ())
    columns = {name: [(row.cells or {}).get(name, "") for row in rows] for name in names}
    columns |= _on_their_sides(columns, rows)
    class_column, findings = _choose_targets(columns, rows, table, settings)
    for name, cells in columns.items():
        is_withheld = name in table.private_columns and not find_column([name], CLINICAL_COLUMNS)
        if name not in findings and not is_withheld:
            for row, value in zip(rows, parse_column(cells), strict=True):
                row.labels[name] = value
    if findings:
        _assign_findings(rows, {name: columns[name] for name in findings}, table, settings)
        return findings
    if class_column:
        table.class_origin = f"the column {class_column}"
        for row, cell in zip(rows, columns[class_column], strict=True):
            row.category = cell
    _assign_classes(rows, table, settings)
    return [class_column] if class_column else []


def label_columns(columns: Columns, settings: FolderSettings) -> list[str]:
    """Return those of a table's columns that a classifier would learn."""
    chosen = settings.findings or filter(None, [settings.class_column])
    if names := list(map(column_name, chosen)):
        return [name for name in names if name in columns]
    return find_columns(columns, CLASS_COLUMNS)[:1] or find_findings(columns)


def find_findings(columns: Columns) -> list[str]:
    """Return the columns that say for each case whether it has a finding."""
    findings = []
    for name, cells in columns.items():
        marks = set((read_marks(cells) or {}).values())
        has_answers = bool(marks & {"positive", "negative"})
        if has_answers and not find_column([name], CLINICAL_COLUMNS + _BOOKKEEPING_COLUMNS):
            findings.append(name)
    return findings


def _on_their_sides(columns: Columns, rows: Sequence[FileRow]) -> dict[str, list[str]]:
    """Return the columns such as `glaucoma_OD`, unknown for the images of the other side."""
    side_of = sides_of_headers(columns)
    sides = sides_of_images(rows) if side_of else []
    return {
        name: [
            cell if own in ("", side) else "n/a"
            for cell, own in zip(columns[name], sides, strict=True)
        ]
        for name, side in side_of.items()
    }


def _choose_targets(
    columns: Columns, rows: Sequence[FileRow], table: FileTable, settings: FolderSettings
) -> tuple[str | None, list[str]]:
    """Return the column of classes, or those of findings; neither if `category` stays as it is."""
    if settings.findings:
        return None, [_require_column(name, columns, "findings") for name in settings.findings]
    if settings.class_column and column_name(settings.class_column) != "class":
        known = [*columns, *table.box_columns]
        name = _require_column(settings.class_column, known, "class_column")
        return (None if name in table.box_columns else name), []
    if not columns or table.with_role("mask") or any(row.category for row in rows):
        return None, []
    if class_column := find_column(columns, CLASS_COLUMNS):
        return class_column, []
    if findings := find_findings(columns):
        return None, findings
    return _only_class_column(columns, table), []


def _only_class_column(columns: Columns, table: FileTable) -> str | None:
    """Return the only column that can have the classes; warn if there are several."""
    boxes = find_columns(columns, BOX_COLUMNS)
    skipped = {*boxes, *find_columns(columns, _BOOKKEEPING_COLUMNS)}
    columns = {name: cells for name, cells in columns.items() if name not in skipped}
    if boxes and len(find_columns(columns, CLINICAL_COLUMNS)) == len(columns):
        raise InputError(
            f"the folder's only labels are in the column {boxes[0]}, but {_NO_BOXES}",
            "a spreadsheet with one row for each bounding box, and a separate column for each "
            "coordinate",
            "split that column into columns such as xmin, ymin, xmax and ymax",
        )
    if boxes:
        table.label_facts.append(Fact("warning", _NO_BOXES, f"the column {boxes[0]}"))
    if len(columns) <= 1:
        return next(iter(columns), None)
    doubt = f"it is unclear which column has the classes: {joined(columns)}"
    if quantities := [name for name, cells in columns.items() if are_measurements(cells)]:
        if all(name in quantities or find_column([name], CLINICAL_COLUMNS) for name in columns):
            # No other column can be meant, so this one is refused as regression.
            return quantities[0]
        doubt += f"; predicting {joined(quantities)} is regression, which Quorum doesn't do"
    advice = f"name it with `class_column` in {SETTINGS_FILE}"
    table.label_facts.append(Fact("warning", doubt, advice))
    return None


def _require_column(name: str, columns: Collection[str], setting: str) -> str:
    check_name(
        column_name(name),
        columns,
        "column",
        f"set `{setting}` in the file {SETTINGS_FILE} in your data folder to a column header of "
        "your spreadsheet",
    )
    return column_name(name)


def _new_names(settings: FolderSettings) -> dict[str, str]:
    """Map each renamed class's `spelling_key` to its new name, which is empty to leave it out."""
    return {spelling_key(old): new or "" for old, new in (settings.rename_classes or {}).items()}


def _assign_findings(
    rows: Sequence[FileRow], columns: Columns, table: FileTable, settings: FolderSettings
) -> None:
    marks_of = {name: _marks_of_cases(name, cells, rows) for name, cells in columns.items()}
    table_has_zeros = any("negative" in marks for marks in marks_of.values())
    new_names = _new_names(settings)
    for column, marks in marks_of.items():
        name = new_names.get(spelling_key(column), column)
        if not name:
            continue
        if name in table.findings:
            what = (
                f"two findings are called {name}, after the columns of your spreadsheet were "
                "renamed"
            )
            raise InputError(
                what,
                "a different name for each finding's column",
                "give the two columns different names under `rename_classes` in the file "
                f"{SETTINGS_FILE} in your data folder",
            )
        meanings = _ambiguous_marks(set(marks), settings, table_has_zeros=table_has_zeros)
        for row, mark in zip(rows, marks, strict=True):
            row.labels[name] = _TARGETS[meanings.get(mark, mark)]
        table.findings[name] = _explain(meanings) or f"the column {column}"
    for row in rows:
        row.category = ""


def _marks_of_cases(name: str, cells: Sequence[str], rows: Sequence[FileRow]) -> list[Mark]:
    """Return each case's mark. A case that no table lists is unknown, whatever a blank means."""
    mark_of = read_marks(cells)
    if mark_of is None:
        raise InputError(
            f"the spreadsheet's column {name} is read as a finding (present or absent in each "
            f"image), but has the cells {joined(sorted(set(cells) - {''}))}",
            "1, 0, -1, yes, no or a blank in each cell",
            "correct these cells, or remove the column from the list `findings` in the file "
            f"{SETTINGS_FILE} in your data folder",
        )
    return [
        mark_of[cell] if name in (row.cells or {}) else "unknown"
        for row, cell in zip(rows, cells, strict=True)
    ]


def _ambiguous_marks(
    marks: Collection[Mark], settings: FolderSettings, *, table_has_zeros: bool
) -> dict[Mark, Mark]:
    """Return what the blanks and the -1 in a column mean, as far as it has any."""
    # ASSUME: beside zeros, -1 is uncertain and a blank isn't assessed, as in CheXpert (Irvin 2019,
    # arXiv 1901.07031). Without zeros, one of the two is how the writer says no.
    minus_one: Mark = "unknown" if table_has_zeros else "negative"
    minus_one = settings.uncertain_cells or minus_one
    says_no = "negative" in marks or ("-1" in marks and not table_has_zeros)
    blank: Mark = settings.blank_cells or ("unknown" if says_no else "negative")
    meanings: dict[Mark, Mark] = {"blank": blank, "-1": minus_one}
    return {mark: meaning for mark, meaning in meanings.items() if mark in marks}


def _explain(meanings: Mapping[Mark, Mark]) -> str:
    setting_of = {"blank": "blank_cells", "-1": "uncertain_cells"}
    return "; ".join(
        f"{mark} is {meaning}, see `{setting_of[mark]}`" for mark, meaning in meanings.items()
    )


def _assign_classes(rows: Sequence[FileRow], table: FileTable, settings: FolderSettings) -> None:
    new_names = _new_names(settings)
    if "-1" not in new_names:
        _resolve_ambiguous_marks([row for row in rows if row.cells is not None], table, settings)
    written = Counter(row.category for row in rows if row.category)
    has_zeros = "0" in map(plain_number, written)
    has_lower_grades = "-2" in map(plain_number, written)

    def is_unknown(cell: str) -> bool:
        if spelling_key(cell) in new_names or (cell == "-" and "+" in written):
            return False
        is_uncertain = plain_number(cell) == "-1" and has_zeros and not has_lower_grades
        return is_uncertain or is_missing(cell)

    unknown = {f"`{cell}`": count for cell, count in written.items() if is_unknown(cell)}
    if unknown:
        origin = "to keep one as a class, name it in `rename_classes`"
        table.label_facts.append(Fact("cells without a class", counted(unknown), origin))
    known = [cell for cell in written.elements() if not is_unknown(cell)]
    class_of = _merge_spellings(known, new_names, table)
    classes = [class_of[cell] for cell in known if class_of[cell]]
    if any(row.cells is not None for row in rows) and are_measurements(classes):
        _refuse_regression(classes, table)
        class_of = {}
    table.questions += _ask_about_classes(Counter(classes), settings)
    for row in rows:
        row.category = class_of.get(row.category, "")


def _resolve_ambiguous_marks(
    rows: Sequence[FileRow], table: FileTable, settings: FolderSettings
) -> None:
    """Read a column of classes that has only 1, 0, -1 and blanks as a finding's column is read."""
    cells = {plain_number(row.category) for row in rows if not is_missing(row.category)}
    mark_of = read_marks(row.category for row in rows)
    if not (mark_of and {"1"} <= cells <= {"1", "0", "-1"}):
        return
    meanings = _ambiguous_marks(mark_of.values(), settings, table_has_zeros="0" in cells)
    class_of = {"positive": "1", "negative": "0", "unknown": ""}
    for row in rows:
        if meaning := meanings.get(mark_of[row.category]):
            row.category = class_of[meaning]
    if meanings:
        table.label_facts.append(Fact("cells", "1 is positive, 0 negative", _explain(meanings)))


def _merge_spellings(
    cells: Sequence[str], new_names: Mapping[str, str], table: FileTable
) -> dict[str, str]:
    """Return the class of each cell. If a cell lists several findings, each is treated alone."""
    listed = standard_classes(set(cells))
    names = [name for cell in cells for name in split_findings(listed[cell])]
    renamed = {name: new_names.get(spelling_key(name), name) for name in names}
    usual = usual_spellings(renamed[name] for name in names)
    final = {name: plain_number(usual[new_name]) for name, new_name in sorted(renamed.items())}
    changes = [
        f"`{name}` is {new_name or 'left out'}"
        for name, new_name in final.items()
        if plain_number(name) != new_name
    ]
    if changes:
        origin = "their spelling, and `rename_classes`" if new_names else "their spelling"
        table.label_facts.append(Fact("merged classes", joined(changes), origin))
    return {
        cell: SEPARATOR.join(sorted({final[name] for name in split_findings(text)} - {""}))
        for cell, text in listed.items()
    }


def _refuse_regression(cells: Sequence[str], table: FileTable) -> None:
    """Raise an `InputError`, or only warn if there are masks to learn from."""
    what = (
        f"{table.class_origin or 'the column class'} has {len(set(cells))} different numbers, so "
        "predicting it is regression, which Quorum doesn't do"
    )
    if not table.with_role("mask"):
        raise InputError(
            what,
            "a spreadsheet column with class names, or with a few grades",
            "group the numbers into classes, such as `under 50` and `50 or over`, or choose "
            f"another column with `class_column` in the file {SETTINGS_FILE} in your data folder",
        )
    table.label_facts.append(Fact("warning", what, "only the masks are learned"))


def _ask_about_classes(
    counts: Counter[str], settings: FolderSettings
) -> Iterator[OpenQuestionError]:
    """Yield a question if classes may be other spellings, unless `rename_classes` has them."""
    settled = {spelling_key(name) for pair in _new_names(settings).items() for name in pair}
    suspects = dict([*_typing_errors(counts), *_reordered_findings(counts)])
    meant = {name: new for name, new in suspects.items() if spelling_key(name) not in settled}
    if meant:
        name = next(iter(meant))
        yield OpenQuestionError(
            f"it is unclear whether {name} is a class of its own, or means {meant[name]}",
            "to be told whether to rename such classes, or to keep them",
            rename_line(meant, settings),
            rename_line({name: name for name in meant}, settings),
        )


def _typing_errors(counts: Counter[str]) -> Iterator[tuple[str, str]]:
    """Yield each rare class that is spelled nearly like a frequent one, and that one."""
    names = [name for name, _ in counts.most_common(_MAX_COMPARED_CLASSES)]
    # Grades differ in one character, as `grade 2` and `stage III` do.
    words = [name for name in names if not re.search(r"[\d|]|\b([IV]+|\w)$", name)]
    for name in words:
        frequent = [other for other in words if counts[other] >= _TYPO_RARITY * counts[name]]
        for meant in difflib.get_close_matches(name, frequent, 1, _TYPO_SIMILARITY):
            # A prefix makes the opposite, as in `atypical`.
            if not (name.endswith(meant) or meant.endswith(name)):
                yield name, meant


def _reordered_findings(counts: Counter[str]) -> Iterator[tuple[str, str]]:
    """Yield each class such as `mass/effusion` whose parts occur alone, or in another order."""
    parts_of = {name: possible_findings(name) for name in counts if SEPARATOR not in name}
    num_orders = Counter(parts_of.values())
    for name, parts in parts_of.items():
        is_list = len(parts) > 1 and (num_orders[parts] > 1 or parts <= counts.keys())
        # Gleason 3+4 isn't 4+3.
        if is_list and not any(part.isdecimal() for part in parts):
            yield name, SEPARATOR.join(sorted(parts))
