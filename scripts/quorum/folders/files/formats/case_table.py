"""A spreadsheet with a row per image: its patient, masks, class and more."""

import os
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd

from quorum.cases.case import FolderCase
from quorum.cases.settings import SETTINGS_FILE, FolderSettings
from quorum.core.errors import InputError
from quorum.core.facts import Fact
from quorum.folders.file_table import FileRow, FileTable, FolderQuery
from quorum.folders.tables.identifiers import LETTER
from quorum.folders.tables.labels import find_findings
from quorum.folders.tables.table_join import Join, agreed_key, join_fact, spelled_out_keys
from quorum.images.legend import Structure
from quorum.images.suffixes import IMAGE_SUFFIXES
from quorum.names.files import PART_NAME, image_stem, is_mask_name, stems_or_paths
from quorum.names.spellings import plain_number
from quorum.spreadsheets.columns import (
    CLASS_COLUMNS,
    IMAGE_COLUMNS,
    KEY_COLUMNS,
    MASK_COLUMNS,
    find_column,
    find_columns,
    standard_columns,
    with_standard_names,
)
from quorum.spreadsheets.reading import CsvFile, Spreadsheet, column_name

_SUFFIXES = (*IMAGE_SUFFIXES, ".dcm")
_SPECIAL_COLUMNS = ("image", "patient", "class", "part", "site")


class _Listing(NamedTuple):
    """A table of images with our names for its columns, and the user's names for two of them."""

    table: pd.DataFrame
    image_column: str
    patient_column: str | None


def list_files(query: FolderQuery) -> FileTable | None:
    """Return the files that a table lists, unless it merely says more about the images.

    Raises:
        InputError: If there are several tables, or a row has no image of its own.
    """
    if not any(find_column(file.columns, IMAGE_COLUMNS) for file in query.spreadsheets):
        return None
    files = _FileIndex(query)
    return _list_rows(_find_tables(query, files), files, query)


def list_chosen(sheets: Sequence[Spreadsheet], query: FolderQuery) -> FileTable | None:
    """Do `list_files` for the sheets of a table that the user has chosen to list the images."""
    listings = {sheet: listing for sheet in sheets if (listing := _read_listing(sheet, query))}
    files = _FileIndex(query)
    table = _list_rows(listings, files, query)
    if table:
        images = {row.path for row in table.with_role("image")}
        others = (sheet for sheet in query.spreadsheets if sheet.name not in table.listed_in)
        unrelated = [sheet.name for sheet in others if _lists_others(sheet, images, files, query)]
        table.listed_in = [*table.listed_in, *unrelated]
    return table


def _lists_others(
    sheet: Spreadsheet, images: set[str], files: _FileIndex, query: FolderQuery
) -> bool:
    """Return whether a table names only other images, as test.csv does beside train.csv."""
    listing = _read_listing(sheet, query) if find_column(sheet.columns, IMAGE_COLUMNS) else None
    paths = set(map(files.find, listing.table["image"])) if listing else set()
    return images.isdisjoint(paths) and any(os.path.isfile(query.root / path) for path in paths)


def _list_rows(
    tables: Mapping[Spreadsheet, _Listing], files: _FileIndex, query: FolderQuery
) -> FileTable | None:
    if not tables:
        return None
    table = _join_tables({file: listing.table for file, listing in tables.items()}, files)
    file = next(iter(tables))
    other_columns = _other_columns(table.columns)
    images = [files.find(cell) for cell in table["image"]]
    repeated = table[table["image"].duplicated(keep=False)]
    has_gaps = (repeated == "").any(axis=None) and not _mask_columns(table)
    if has_gaps or any(map(files.is_ambiguous, images)):
        # `find_join` merges such rows, and asks about such names.
        return None
    _check_rows(table, file.path)
    names = stems_or_paths(images)

    rows = []
    for index, cells in enumerate(table.to_dict("records")):
        image = FileRow(images[index], "image", names[index])
        image.cells = {name: cells[name] for name in other_columns}
        image.patient = cells.get("patient", "")
        image.category = cells.get("class", "")
        image.site = cells.get("site", "")
        first_folder = image.path.partition("/")[0]
        image.part = cells.get("part", first_folder if PART_NAME.fullmatch(first_folder) else "")
        masks = [
            FileRow(files.find(cells[name], image.path), "mask", image.case, reader=_reader(name))
            for name in _mask_columns(table.columns)
            if cells[name]
        ]
        for row in (image, *masks):
            if not os.path.exists(query.root / row.path):
                row.reason = "missing file"
                row.detail = f"line {table.index[index]} names {query.root / row.path}"
            rows.append(row)
    patient_column = tables[file].patient_column
    return FileTable(
        rows,
        f"your table {file.name}",
        patient_origin=f"the column {patient_column} of {file.name}" if patient_column else "",
        has_patient_column=bool(patient_column),
        listed_in=[file.name for file in tables],
        table_facts=list(_join_facts(tables, images)),
    )


def refuse_chosen_labels(cases: Sequence[FolderCase], structures: Sequence[Structure]) -> None:
    """Refuse a column `label` that picks one of the masks' several labels, as in PyRadiomics.

    Raises:
        InputError: If all its numbers are labels of the structures.
    """
    labels = {structure.label for structure in structures}
    cells = (case.labels.get("label") for case in cases)
    chosen = {cell for cell in cells if isinstance(cell, int | float) and not np.isnan(cell)}
    if len(labels) < 2 or not chosen or not chosen <= labels:
        return
    remedy = (
        "save each mask again with only the label that its row names, and give that label the "
        "value 1"
    )
    if len(chosen) == 1:
        background = [0, *sorted(labels - chosen)]
        lines = f"`structures: {{roi: {int(min(chosen))}}}` and `background: {background}`"
        remedy = (
            f"to use only that label, add the lines {lines} to the file {SETTINGS_FILE} in your "
            "data folder"
        )
    raise InputError(
        f"the table's column 'label' seems to say which of the masks' {len(labels)} labels to use "
        "in each row, which Quorum doesn't support",
        "each label to mean the same structure in all masks",
        f"{remedy}; or, to use all labels in the masks, give the column 'label' another name",
    )


def _find_tables(query: FolderQuery, index: _FileIndex) -> dict[Spreadsheet, _Listing]:
    """Return the tables that list images."""
    tables = {}
    for file in query.spreadsheets:
        listing = _read_listing(file, query) if find_column(file.columns, IMAGE_COLUMNS) else None
        if listing is None:
            continue
        table = listing.table
        has_targets = bool(_mask_columns(table.columns))
        if "image" in file.columns:
            lists_images = has_targets or "class" in file.columns or not index.has_masks
        else:
            has_targets |= not index.has_masks and _has_labels(table, query.settings)
            paths = (query.root / index.find(cell) for cell in table["image"])
            lists_images = has_targets and any(map(os.path.isfile, paths))
        if lists_images:
            tables[file] = listing
    tables = {file: table for file, table in tables.items() if isinstance(file, CsvFile)} or tables
    return {file: table for file, table in tables.items() if "image" in file.columns} or tables


def _read_listing(file: Spreadsheet, query: FolderQuery) -> _Listing | None:
    table = file.read()
    image_column = _image_column(file, table, query)
    if image_column is None:
        return None
    names = {"image": image_column}
    for name in _columns_of_files(table, MASK_COLUMNS)[:1]:
        if set(_mask_columns(table.columns)) <= {name}:
            names["mask"] = name
    patient_column = standard_columns(table, query.settings.patient_column).get("patient")
    renamed = with_standard_names(table, patient_column, **names)
    return _Listing(renamed, image_column, patient_column)


def _image_column(file: Spreadsheet, table: pd.DataFrame, query: FolderQuery) -> str | None:
    """Return the column that spells out the images; None if the table needs `find_join`."""
    named = _columns_of_files(table, IMAGE_COLUMNS) or find_columns(table, IMAGE_COLUMNS)
    has_masks = _mask_columns(table) or _columns_of_files(table, MASK_COLUMNS)
    if choice := (query.settings.join_by or {}).get(file.name):
        chosen = column_name(choice).removesuffix(" = file name").removesuffix(" = path")
        return chosen if has_masks and chosen in named else None
    named = [name for name in named if all(map(LETTER.search, filter(None, table[name])))]
    if named and len(table.columns.difference(["class"])) > 1:
        paths = (path for path in query.paths if path.lower().endswith(_SUFFIXES))
        images = {path: FileRow(path, "image") for path in paths if not is_mask_name(path)}
        keys = spelled_out_keys(images, table)
        if key := agreed_key(keys):
            join = Join(images, file.name, table, query.settings, has_boxes=False, keys=(key,))
            if not has_masks and (join.contradictions or join.side_doubts):
                return None
        elif keys and len(find_columns(table, KEY_COLUMNS)) > 1:
            return None
        named.sort(key=lambda name: all(key.cells.source != name for key in keys))
    return next(iter(named), None)


def _columns_of_files(table: pd.DataFrame, patterns: Sequence[str]) -> list[str]:
    named = find_columns(table, patterns)
    return [name for name in named if table[name].str.lower().str.endswith(_SUFFIXES).any()]


def _join_facts(tables: Mapping[Spreadsheet, _Listing], images: Sequence[str]) -> Iterator[Fact]:
    """Yield how each table was joined, given the images of all their rows."""
    start = 0
    for file, (table, column, _) in tables.items():
        if len(table):
            example = f"{images[start]} to '{table['image'].iloc[0]}' in line {table.index[0]}"
            yield join_fact(
                file.name, column, f"{len(table)} images to their rows, such as {example}"
            )
        start += len(table)


def _has_labels(table: pd.DataFrame, settings: FolderSettings) -> bool:
    named = filter(None, [settings.class_column, *(settings.findings or ())])
    if find_column(table.columns, CLASS_COLUMNS) or any(
        column_name(name) in table for name in named
    ):
        return True
    # A single column of 0 and 1 may be a remark on images whose folders are their classes.
    columns = {name: table[name].tolist() for name in _other_columns(table.columns)}
    return len(find_findings(columns)) > 1


def _join_tables(tables: dict[Spreadsheet, pd.DataFrame], index: _FileIndex) -> pd.DataFrame:
    """Return the only table, or train.csv and test.csv as one, indexed by their lines."""
    file, *other_files = tables
    table = tables[file]
    if other_files:
        parts = {sheet: names[-1] for sheet in tables if (names := PART_NAME.findall(sheet.name))}
        if len(parts) < len(tables):
            both = f"{file.name} and {other_files[0].name}"
            raise InputError(
                f"the data folder has two tables of images, {both}, and it is unclear which to use",
                "a single table that lists the images, or tables that are named after the sets of "
                "a split, such as train.csv and test.csv",
                "merge the tables into one, or move one of them out of the folder",
            )
        table = pd.concat(tables[sheet].assign(part=part) for sheet, part in parts.items())
        # A column that one part lacks is unknown there, whatever a blank cell means.
        unknown = dict.fromkeys(_other_columns(table.columns), "n/a")
        table = table.fillna(unknown).fillna("")
    if "part" in table:
        table = table.assign(image=list(map(index.find_in_part, table["image"], table["part"])))
    return table


def _check_rows(table: pd.DataFrame, path: Path) -> None:
    num_without_image = (table["image"] == "").sum()
    num_repeated = table["image"].duplicated().sum()
    if table.empty or num_without_image or num_repeated:
        raise InputError(
            f"the table of images {path} has {len(table)} rows, of which {num_without_image} name "
            f"no image and {num_repeated} repeat an earlier row's image",
            "exactly one row for each image",
            "fill in or delete the rows without an image. If an image has masks by several "
            "readers, put them into one row, in columns such as mask_ann and mask_bob",
        )


def _mask_columns(columns: Iterable[str]) -> list[str]:
    return [name for name in columns if name == "mask" or name.startswith("mask_")]


def _reader(mask_column: str) -> str:
    return mask_column.removeprefix("mask").removeprefix("_")


def _other_columns(columns: Iterable[str]) -> list[str]:
    """Return the user's own columns: those that have no meaning for this format."""
    known = {*_SPECIAL_COLUMNS, *_mask_columns(columns)}
    return [name for name in columns if name not in known]


class _FileIndex:
    """Finds the files that a table's cells name."""

    def __init__(self, query: FolderQuery) -> None:
        self._root = query.root
        self._by_role_and_name: dict[tuple[bool, str], list[str]] = defaultdict(list)
        for path in query.paths:
            if path.lower().endswith(_SUFFIXES):
                file = Path(path)
                stem = image_stem(file) or file.stem
                # Excel turns 007 into 7.
                for name in {file.name, stem, re.sub(r"^0+(?=\d+$)", "", stem)}:
                    self._by_role_and_name[is_mask_name(path), name].append(path)
        self.has_masks = any(is_mask for is_mask, _ in self._by_role_and_name)

    def is_ambiguous(self, path: str) -> bool:
        """Return whether a result of `find` is still a bare name, which several images have."""
        namesakes = self._by_role_and_name.get((False, path), [])
        return len(namesakes) > 1 and path not in namesakes

    def find_in_part(self, cell: str, part: str) -> str:
        """Return the path in a part's folder, if several images have a name; else the cell."""
        namesakes = self._by_role_and_name.get((False, cell), [])
        in_part = [path for path in namesakes if part.lower() in PART_NAME.findall(path.lower())]
        return in_part[0] if len(namesakes) > 1 and len(in_part) == 1 else cell

    def find(self, cell: str, mask_of: str | None = None) -> str:
        """Return the path of an image, or of an image's mask; the cell itself if there is none.

        The table may come from Windows, or from a computer where its folder was elsewhere. So
        leading folders are removed one by one, until the rest exists below the root. A bare name,
        even without its extension, is found in any folder, if only one has it.
        """
        parts = [part for part in re.split(r"[\\/]+", cell) if part and not part.endswith(":")]
        path = Path(cell)
        relative = path.relative_to(self._root) if path.is_relative_to(self._root) else path
        candidates = [
            relative.as_posix(),
            *("/".join(parts[start:]) for start in range(len(parts))),
        ]
        namesakes = self._by_role_and_name.get((mask_of is not None, plain_number(cell)), [])
        if len(namesakes) == 1:
            candidates += namesakes
        # A missing masks/1.png must not become its own image, 1.png.
        existing = (
            name for name in candidates if os.path.lexists(self._root / name) and name != mask_of
        )
        return next(existing, candidates[0])
