"""A CSV that lists images with their patients, each reader's mask, classes, boxes and more."""

import re
from collections import defaultdict
from collections.abc import Iterable, Sequence
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.core.errors import DropReason, InputError, reading
from quorum.images.folder.cases import Boxes, Case, CaseLabel, FolderQuery, MaskSource
from quorum.images.folder.csv_files import (
    PART_COLUMNS,
    PATIENT_COLUMNS,
    CsvFile,
    find_column,
    find_csv_files,
)
from quorum.images.folder.names import (
    MASK_FOLDER,
    find_patient,
    image_files,
    image_stem,
    is_mask_name,
)
from quorum.images.folder.settings import SETTINGS_FILE
from quorum.images.folder.subfolders import part_in_name, published_part
from quorum.images.image_files import SUFFIXES
from quorum.images.legend import Structure

DESCRIPTION = (
    "a CSV with a column image, and any of patient, mask, mask_<reader>, class, part, boxes"
)

_SPECIAL_COLUMNS = ("image", "patient", "class", "part", "boxes")
# Other names of columns, as patterns for `find_column`.
_FILE = "(file)?(path|name)?s?"
_IMAGE_COLUMNS = ("image", f"(image|img|scan){_FILE}", f"(?=[fp]){_FILE}", "(image|img)(id|index)")
_MASK_COLUMNS = (f"(mask|label|seg|segmentation|gt|annotation){_FILE}",)
_CLASS_COLUMNS = ("class", "label", "diagnosis", "dx", "category", "target")


def recognises(root: Path) -> bool:
    """Return whether a CSV lists the folder's images, and doesn't merely say more about them."""
    return bool(_find_tables(root))


def list_cases(query: FolderQuery) -> list[Case]:
    """Return a case for every row. Paths are relative to the folder.

    Raises:
        InputError: If there are several tables, or a row has no image of its own.
    """
    table = _read_table(query.root)
    mask_columns = _mask_columns(table.columns)
    label_columns = _other_columns(table.columns)
    if "class" in table:
        label_columns.append("class")

    files = _FileIndex(query.root)
    images = [files.find(cell) for cell in table["image"]]
    stems = [image_stem(image) or image.stem for image in images]
    names = stems
    if len(set(stems)) < len(stems):
        names = [_relative_if_inside(image, query.root) for image in images]

    cases = []
    for index, row in enumerate(table.to_dict("records")):
        image = images[index]
        masks = [
            files.find(row[name], mask_of=image) if row[name] else None for name in mask_columns
        ]
        labels: dict[str, CaseLabel] = {name: row[name] for name in label_columns}
        if "boxes" in row:
            labels["boxes"] = _parse_boxes(row["boxes"], image)
        first_folder = Path(_relative_if_inside(image, query.root)).parts[0]
        part = published_part(row.get("part", first_folder)) or row.get("part")
        dropped = None
        if missing := [path for path in (image, *masks) if path and not path.exists()]:
            line = table.index[index]
            dropped = DropReason("missing file", f"line {line} names {missing[0]}")
        case = Case(
            name=names[index],
            patient=row.get("patient") or find_patient(stems[index], query.settings.patient),
            images=(str(image),),
            masks=tuple(
                MaskSource(str(path), reader=column.removeprefix("mask").removeprefix("_"))
                for column, path in zip(mask_columns, masks, strict=True)
                if path
            ),
            category=row.get("class") or None,
            published_part=part or None,
            labels=labels,
            dropped=dropped,
        )
        cases.append(case)
    return cases


def columns_of(root: Path) -> set[str]:
    """Return the columns of the folder's table, by our names."""
    return set(_read_table(root))


def refuse_chosen_labels(cases: Sequence[Case], structures: Sequence[Structure]) -> None:
    """Refuse a column `label` that picks one of the masks' several labels, as in PyRadiomics.

    Raises:
        InputError: If all its numbers are labels of the structures.
    """
    labels = {structure.label for structure in structures}
    cells = (case.labels.get("label") for case in cases)
    chosen = {cell for cell in cells if isinstance(cell, int | float) and not np.isnan(cell)}
    if len(labels) < 2 or not chosen or not chosen <= labels:
        return
    remedy = "save each mask with only its row's label, as 1"
    if len(chosen) == 1:
        background = [0, *sorted(labels - chosen)]
        lines = f"`structures: {{roi: {int(min(chosen))}}}` and `background: {background}`"
        remedy = f"add the lines {lines} to {SETTINGS_FILE} in the folder"
    raise InputError(
        f"the table's column label seems to choose among the masks' {len(labels)} labels",
        "structures that are declared for all masks",
        f"{remedy}; or rename the column, to use all labels",
    )


def _find_tables(root: Path) -> dict[CsvFile, pd.DataFrame]:
    """Return the tables that list images, with our names for their columns."""
    tables = {}
    for file in find_csv_files(root):
        if not find_column(file.columns, _IMAGE_COLUMNS):
            continue
        table = _with_standard_columns(file.read())
        has_targets = bool(_mask_columns(table.columns))
        if "image" in file.columns:
            has_targets |= "class" in file.columns or "boxes" in file.columns
            lists_images = has_targets or not _FileIndex(root).has_masks
        else:
            index = _FileIndex(root)
            has_targets |= "class" in table and not index.has_masks
            lists_images = has_targets and any(index.find(one).is_file() for one in table["image"])
        if lists_images:
            tables[file] = table
    return {file: table for file, table in tables.items() if "image" in file.columns} or tables


def _with_standard_columns(table: pd.DataFrame) -> pd.DataFrame:
    with_files = [name for name in table if any(image_stem(Path(cell)) for cell in table[name])]
    with_parts = [name for name in table if name == "part" or any(map(published_part, table[name]))]
    renamed = {
        find_column(table.columns, _IMAGE_COLUMNS): "image",
        find_column(table.columns, (*PATIENT_COLUMNS, "id")): "patient",
        find_column(with_parts, PART_COLUMNS): "part",
    }
    mask_column = find_column(with_files, _MASK_COLUMNS)
    if set(_mask_columns(table.columns)) <= {mask_column}:
        renamed[mask_column] = "mask"
    table = table.rename(columns=renamed)
    class_column = find_column(table.columns, _CLASS_COLUMNS)
    if class_column and not _mask_columns(table.columns):
        are_measurements = table[class_column].str.fullmatch(r"-?\d*[.,]0*[1-9]\d*").any()
        if not are_measurements:
            table["class"] = table[class_column]
    return table


def _read_table(root: Path) -> pd.DataFrame:
    """Return the folder's table, or train.csv and test.csv as one, indexed by their lines.

    The user's own columns are numbers if they can be.
    """
    tables = _find_tables(root)
    file, *other_files = tables
    table = tables[file]
    if other_files:
        parts = {one: part_in_name(one.path.stem) for one in tables}
        if not all(parts.values()):
            names = f"{file.path.name} and {other_files[0].path.name}"
            raise InputError(f"{root} has two tables of images, {names}", "one", "merge them")
        table = pd.concat(tables[one].assign(part=part) for one, part in parts.items()).fillna("")
    _require_one_row_per_image(table, file.path)

    for name in _other_columns(table.columns):
        # In a table with semicolons, the comma is the decimal point.
        texts = table[name].str.replace(",", ".") if file.delimiter == ";" else table[name]
        numbers = pd.to_numeric(texts.replace("", np.nan), errors="coerce")
        is_number = numbers.notna()
        if is_number.any() and (is_number | (texts == "")).all():
            table[name] = numbers
    return table


def _require_one_row_per_image(table: pd.DataFrame, path: Path) -> None:
    num_without_image = (table["image"] == "").sum()
    num_repeated = table["image"].duplicated().sum()
    if table.empty or num_without_image or num_repeated:
        raise InputError(
            f"{path} has {len(table)} rows, {num_without_image} without an image, "
            f"{num_repeated} with that of an earlier row",
            "one row per image, with a column mask_<reader> for each of several masks",
            "correct it",
        )


def _mask_columns(columns: Iterable[str]) -> list[str]:
    return [name for name in columns if name == "mask" or name.startswith("mask_")]


def _other_columns(columns: Iterable[str]) -> list[str]:
    """Return the user's own columns: those that have no meaning for this layout."""
    known = {*_SPECIAL_COLUMNS, *_mask_columns(columns)}
    return [name for name in columns if name not in known]


class _FileIndex:
    """Finds the files that a table's cells name."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._by_role_and_name: dict[tuple[bool, str], list[Path]] = defaultdict(list)
        for path in image_files(root, (*SUFFIXES, ".dcm")):
            stem = image_stem(path) or path.stem
            folders = path.parent.relative_to(root).parts
            is_mask = is_mask_name(stem) or any(map(MASK_FOLDER.fullmatch, folders))
            for name in (path.name, stem):
                self._by_role_and_name[is_mask, name].append(path)
        self.has_masks = any(is_mask for is_mask, _ in self._by_role_and_name)

    def find(self, cell: str, mask_of: Path | None = None) -> Path:
        """Return the path of an image, or of an image's mask; `root / cell` if there is none.

        The table may come from Windows, or from a computer where its folder was elsewhere. So
        leading folders are removed one by one, until the rest exists below the root. A bare name,
        even without its extension, is found in any folder, if only one has it.
        """
        parts = [part for part in re.split(r"[\\/]+", cell) if part and not part.endswith(":")]
        candidates = [self._root / cell]
        candidates += [self._root.joinpath(*parts[start:]) for start in range(len(parts))]
        namesakes = self._by_role_and_name.get((mask_of is not None, cell), [])
        if len(namesakes) == 1:
            candidates += namesakes
        # A missing masks/1.png must not become its own image, 1.png.
        existing = (path for path in candidates if path.exists() and path != mask_of)
        return next(existing, candidates[0])


def _relative_if_inside(path: Path, root: Path) -> str:
    return str(path.relative_to(root) if path.is_relative_to(root) else path)


def _parse_boxes(cell: str, image: Path) -> Boxes:
    """Return a cell's boxes as z0 y0 x0 z1 y1 x1; `image` is for the error message.

    The cell has `x0 y0 x1 y1` or `x0 y0 z0 x1 y1 z1`, several separated by `;`.
    """
    expected = "x0 y0 x1 y1, or x0 y0 z0 x1 y1 z1, in pixels; several separated by ;"
    boxes = []
    with reading(f"the boxes {cell!r} of {image}", expected, "correct them"):
        for text in filter(str.strip, cell.split(";")):
            match [float(number) for number in text.split()]:
                case [x0, y0, x1, y1]:
                    boxes.append([0.0, y0, x0, 1.0, y1, x1])
                case [x0, y0, z0, x1, y1, z1]:
                    boxes.append([z0, y0, x0, z1, y1, x1])
                case numbers:
                    raise ValueError(f"a box has {len(numbers)} numbers")
    return boxes
