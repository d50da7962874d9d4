"""Find the cases of predicted and corrected masks, which a user has put among their own.

Such a file has its case's name and a format of its own, so no pattern or table need match it.
"""

import os
import posixpath
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple, TypeAlias

from quorum.cases.aliases import find_cases, unique_aliases
from quorum.cases.outlines import file_of
from quorum.cases.segment_headers import read_segment_header
from quorum.core.errors import Dropped, InputError
from quorum.folders.file_table import FileRow, FileTable, FolderQuery
from quorum.images.limits import BadFile
from quorum.images.suffixes import SLICER_SUFFIX
from quorum.names.files import image_stem, plain_name

_RowsByCase: TypeAlias = dict[str, list[FileRow]]


class _Slot(NamedTuple):
    """Whose mask of what a file is."""

    reader: str
    repeat: str
    structure: str

    @staticmethod
    def of(row: FileRow) -> _Slot:
        return _Slot(row.reader, row.repeat, row.structure or row.segment)


def add_written_masks(rows_by_case: _RowsByCase, table: FileTable, query: FolderQuery) -> None:
    """Give a case each of Quorum's or 3D Slicer's masks that has its name, and lies among masks.

    Raises:
        InputError: If the case still has its old mask, or the file may be any of several readers'.
    """
    images = {name: rows[0] for name, rows in rows_by_case.items() if rows[0].role == "image"}
    listed = {file_of(row.path) for row in table.rows}
    misplaced = {row.path: row for row in _misplaced_masks(rows_by_case)} if images else {}
    paths = [path for path in query.image_paths if path in misplaced or path not in listed]
    if not (paths and images and table.with_role("mask")) or table.has_boxes:
        return
    aliases = unique_aliases({name: _names_of(image) for name, image in images.items()})
    named = find_cases(paths, aliases)
    if not named:
        return
    masks = {
        name: [row for row in rows_by_case[name] if row.role == "mask" and row.path not in named]
        for name in images
    }
    places = _MaskPlaces(masks, images, aliases)
    new: list[tuple[str, FileRow]] = []
    for path, (name, rest) in named.items():
        if slot := places.slot_of(path, images[name], rest, query.root):
            new.append((name, FileRow(path, "mask", images[name].case, "", *slot)))

    def rivals(name: str, row: FileRow) -> list[FileRow]:
        return [other for other in masks[name] if _overlap(row, other)]

    def exists(row: FileRow) -> bool:
        return os.path.lexists(query.root / file_of(row.path))

    # If most masks have such a twin, they were exported from it, and the user has chosen them.
    num_twins = sum(any(map(exists, rivals(name, row))) for name, row in new)
    are_exported = 2 * num_twins > sum(map(bool, masks.values()))
    gone = [misplaced[row.path] for _, row in new if row.path in misplaced]
    for name, row in new:
        if are_exported and row.path not in misplaced and not is_own_mask(query.root / row.path):
            continue
        for other in rivals(name, row):
            if exists(other):
                raise _two_versions_error(name, other, row)
            gone.append(other)
        for each in (masks[name], rows_by_case[name], table.rows):
            each.append(row)
    _remove(gone, rows_by_case, table)


def require_one_version(name: str, rows: Sequence[FileRow], root: Path) -> None:
    """Raise an `InputError` if a case has an old mask beside its correction."""
    by_place = defaultdict(list)
    for row in rows:
        if row.role == "mask" and not row.reason and image_stem(Path(row.path)):
            by_place[os.path.dirname(row.path), _Slot.of(row)].append(row)
    for rivals in (each for each in by_place.values() if len(each) > 1):
        first_of: dict[str, FileRow] = {}
        for row in rivals:
            other = first_of.setdefault(plain_name(_stem(row.path)), row)
            if is_segmentation(row.path) and is_own_mask(root / row.path):
                other = next((each for each in rivals if each.path != row.path), row)
            if other.path != row.path:
                raise _two_versions_error(name, other, row)


def is_segmentation(path: str) -> bool:
    """Return whether a file is named as 3D Slicer's segmentations are."""
    return path.lower().endswith(SLICER_SUFFIX)


def is_own_mask(path: Path) -> bool:
    """Return whether a file says that Quorum wrote it as a mask."""
    try:
        return bool(read_segment_header(path).covered)
    except BadFile, Dropped, InputError:
        return False


class _MaskPlaces:
    """Where a folder keeps whose masks: in which folders, also relative to their images."""

    def __init__(
        self, masks: _RowsByCase, images: Mapping[str, FileRow], aliases: Mapping[str, str]
    ) -> None:
        named = find_cases((row.path for rows in masks.values() for row in rows), aliases)
        self._slots: dict[str, dict[str, set[_Slot]]] = defaultdict(lambda: defaultdict(set))
        self._has_segmentations: dict[str, bool] = defaultdict(lambda: True)
        for name, rows in masks.items():
            for row in rows:
                _, rest = named.get(row.path, ("", ""))
                for place in _places(row.path, images[name]):
                    self._slots[place][rest].add(_Slot.of(row))
                    self._has_segmentations[place] &= is_segmentation(row.path)

    def slot_of(self, path: str, image: FileRow, rest: str, root: Path) -> _Slot | None:
        """Return what a file is whose name has a `rest` after its case's; None if it is no mask."""
        place = self._find(path, image)
        # Without numbers for its structures, Quorum writes a file for each into a case's folder.
        is_one_of_several = place is None and bool(rest)
        place = self._find(os.path.dirname(path), image) if is_one_of_several else place
        if place is None:
            return None
        # A pattern or table that takes other segmentations from there has left this one out.
        is_slicers = is_segmentation(path) and not self._has_segmentations[place]
        if not (is_slicers or is_own_mask(root / path)):
            return None
        slots = self._slots[place].get(rest, set())
        if is_one_of_several or not rest:
            everyone = (slot for each in self._slots[place].values() for slot in each)
            slots = {slot._replace(structure=rest) for slot in everyone}
        if len(slots) > 1:
            raise InputError(
                f"it is unclear whose mask {path} is, since several readers' masks lie there",
                "a name that says who the reader is",
                "name the file like that reader's other masks, but keep its extension",
            )
        return next(iter(slots), None)

    def _find(self, path: str, image: FileRow) -> str | None:
        return next((place for place in _places(path, image) if place in self._slots), None)


def _places(path: str, image: FileRow) -> tuple[str, str]:
    folder, image_folder = (posixpath.dirname(f"/{each}") for each in (path, image.path))
    steps = posixpath.relpath(folder, image_folder).split("/")
    return "/".join("*" if step in (image.case, image.patient) else step for step in steps), folder


def _misplaced_masks(rows_by_case: _RowsByCase) -> Iterator[FileRow]:
    """Yield the masks without an image, and those whose case's name was taken for a structure."""
    for name, rows in rows_by_case.items():
        for row in rows:
            is_named_after_case = row.structure and plain_name(_stem(row.path)) == name
            if row.role == "mask" and (rows[0].role == "mask" or is_named_after_case):
                yield row


def _names_of(image: FileRow) -> list[str]:
    names = [image.case, image_stem(Path(image.path))]
    return [*names, *map(plain_name, filter(None, names))]


def _overlap(row: FileRow, other: FileRow) -> bool:
    first, second = _Slot.of(row), _Slot.of(other)
    is_same_reading = first[:2] == second[:2]
    return is_same_reading and len({first.structure, second.structure} - {""}) < 2


def _remove(rows: Sequence[FileRow], rows_by_case: _RowsByCase, table: FileTable) -> None:
    gone = set(map(id, rows))
    table.rows = [row for row in table.rows if id(row) not in gone]
    for name, of_case in list(rows_by_case.items()):
        of_case[:] = [row for row in of_case if id(row) not in gone]
        if not of_case:
            del rows_by_case[name]


def _stem(path: str) -> str:
    return image_stem(Path(path)).removesuffix(".seg")


def _two_versions_error(name: str, first: FileRow, second: FileRow) -> InputError:
    return InputError(
        f"both {first.path} and {second.path} are the mask of {name}",
        "only one version of each mask",
        "keep the corrected one, and move the other out of the data folder",
    )
