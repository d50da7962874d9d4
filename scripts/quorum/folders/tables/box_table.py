"""A spreadsheet with a row per box. Blank coordinates say that an image has none."""

import functools
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Literal, Self

import numpy as np
import pandas as pd

from quorum.cases.settings import FolderSettings, OpenQuestionError
from quorum.core.arrays import FloatArray
from quorum.folders.file_table import FileRow
from quorum.folders.parsers.boxes import Box, ImageBoxes
from quorum.folders.tables.identifiers import Cases
from quorum.folders.tables.labels import label_columns
from quorum.folders.tables.table_join import Join, find_join
from quorum.images.legend import UNNAMED_STRUCTURE, BoxUnits
from quorum.spreadsheets.cells import is_missing
from quorum.spreadsheets.columns import (
    CLASS_COLUMNS,
    IMAGE_COLUMNS,
    find_column,
    find_columns,
    standard_columns,
)
from quorum.spreadsheets.reading import Spreadsheet, column_name

_Layout = Literal["corners", "corner", "centre", "unclear"]

_START = ("{a}min|min{a}|{a}start|{start}", "{a}0", "{a}1")
# Beside another width, the column `width` is the image's.
_SIZE = ("b?box{size}", "{letter}|{a}size|size{a}", "{size}")
# The names of the two columns that each axis has, the preferred ones first.
_LAYOUTS: tuple[tuple[_Layout, tuple[str, ...], tuple[str, ...]], ...] = (
    ("corners", _START, ("{a}max|max{a}|{a}end|{stop}", "{a}2", "{a}1")),
    ("corner", _START, _SIZE),
    ("centre", ("{a}c(ent(er|re))?|c(ent(er|re))?{a}",), _SIZE),
    ("unclear", ("(coord)?{a}",), _SIZE),
    ("centre", ("(coord|c|cent(er|re))?{a}|{a}cent(er|re)",), ("diameter", "radius")),
)
_AXES = (
    {"a": "x", "start": "left", "stop": "right", "letter": "w", "size": "width"},
    {"a": "y", "start": "top", "stop": "bottom", "letter": "h", "size": "height"},
    {"a": "z", "start": "startslice", "stop": "endslice", "letter": "d", "size": "depth"},
)
_READER_COLUMNS = ("(reader|rad|radiologist|rater|annotator|observer)(id|name)?",)
_CLASS_COLUMNS = (
    "(class|label|category)name",
    *CLASS_COLUMNS,
    "(class|category)id|(cell)?type|findinglabel",
)
_IMAGE_SIZE = "(orig(inal)?)?(image|img|im)?({})(orig(inal)?|px)?"
# A fraction may reach a little beyond its image.
_MAX_FRACTION = 1.1


@dataclass(frozen=True, eq=False)
class BoxTable:
    """A spreadsheet of boxes, and what its columns mean."""

    file: Spreadsheet
    settings: FolderSettings
    layout: _Layout
    axes: list[tuple[str, str]]
    """The two columns of x, of y, and of z if the boxes are 3D."""
    reader_column: str | None
    class_column: str | None

    @classmethod
    def of(cls, file: Spreadsheet, settings: FolderSettings) -> Self | None:
        """Return a spreadsheet as a table of boxes, if its columns are those of one."""
        reader = find_column(file.columns, _READER_COLUMNS)
        classes = find_columns(file.columns, _CLASS_COLUMNS)
        if settings.class_column and column_name(settings.class_column) in file.columns:
            classes = [column_name(settings.class_column)]
        # With a third corner, these are polygons or oriented boxes.
        if find_column(file.columns, ["x3"]):
            return None
        for layout, *patterns in _LAYOUTS:
            pairs = [_axis_columns(file, patterns, axis) for axis in _AXES]
            if pairs[0] and pairs[1]:
                axes = list(filter(None, pairs))
                return cls(file, settings, layout, axes, reader, next(iter(classes), None))
        return None

    @functools.cached_property
    def cells(self) -> pd.DataFrame:
        """Its cells as text, indexed by the rows' lines."""
        return self.file.read()

    def join(self, cases: Cases) -> Join:
        """Return which lines belong to which image, by the rules for all tables."""
        unused = [*self._coordinates, *self._sizes, self.reader_column, self.class_column]
        cells = self.cells.drop(columns=unused, errors="ignore")
        return find_join(cases, self.file.name, cells, self.settings, has_boxes=True)

    def list_groups(self, path: str, join: Join) -> Iterator[tuple[FileRow, list[int]]]:
        """Yield the row and the lines of each reader's boxes in each image."""
        # Here, these number the boxes.
        numbers = find_columns(join.table, ["id|lesionid"])
        column_of = standard_columns(join.table.drop(columns=numbers), self.settings.patient_column)
        column_of.pop("class", None)
        readers = self.cells[self.reader_column].to_dict() if self.reader_column else {}
        for case, lines in join.lines.items():
            fields = {name: self.cells.at[min(lines), column] for name, column in column_of.items()}
            for reader in sorted({readers.get(line, "") for line in lines}):
                own = sorted(line for line in lines if readers.get(line, "") == reader)
                yield FileRow(f"{path}#{own[0]}", "mask", case, reader=reader, **fields), own

    def has_image_classes(self, key: str) -> bool:
        """Return whether the rows with the same `key` agree on a class or finding that varies."""
        # A list of images has each once, unlike a table that is joined by another ID.
        if find_column([key], IMAGE_COLUMNS) and not self.cells[key].is_unique:
            return False
        others = self.cells.drop(columns=[key, *self._coordinates])
        labels = others[label_columns(others.to_dict("list"), self.settings)]
        are_constant = labels.groupby(self.cells[key]).nunique() == 1
        return bool((are_constant.all() & (labels.nunique() > 1)).any())

    def read(self, lines: Sequence[int]) -> ImageBoxes:
        """Return the boxes in some lines; raises an `OpenQuestionError` for unclear coordinates."""
        boxes = [self._boxes[line] for line in lines if line in self._boxes]
        is_in_pixels = self._units in ("pixels", "voxels")
        size_px = tuple(self._sizes.loc[lines[0]]) if is_in_pixels else ()
        return ImageBoxes(boxes, self._units, size_px)

    @functools.cached_property
    def _sizes(self) -> pd.DataFrame:
        """The columns with the images' width and height, if there are both; 0 for a blank."""
        others = self.cells.columns.difference(self._coordinates.columns)
        sizes = {}
        for number, side in enumerate(["width|w|col(umn)?s", "height|h|rows"]):
            sides = self._values[:, 1, number] - self._values[:, 0, number]
            for name in find_columns(others, [_IMAGE_SIZE.format(side)]):
                values = pd.to_numeric(self.cells[name], errors="coerce")
                # Beside two corners, it may be the size of the box.
                if ((values - sides).abs() > 1).any():
                    sizes[number] = values.fillna(0)
        return pd.concat(sizes.values(), axis=1) if len(sizes) == 2 else self.cells[[]]

    @functools.cached_property
    def _coordinates(self) -> pd.DataFrame:
        return self.cells[[name for pair in zip(*self.axes, strict=True) for name in pair]]

    @functools.cached_property
    def _values(self) -> FloatArray:
        """The coordinates (row, 2, axis); nan for a cell that isn't a number."""
        numbers = self._coordinates.apply(pd.to_numeric, errors="coerce")
        return np.asarray(numbers, float).reshape(len(numbers), 2, len(self.axes))

    @functools.cached_property
    def _boxes(self) -> dict[int, Box]:
        layout = self.settings.box_anchor if self.layout == "unclear" else self.layout
        if layout is None:
            raise OpenQuestionError(
                f"the table of bounding boxes {self.file.name} doesn't say whether "
                f"{self.axes[0][0]} and {self.axes[1][0]} are a box's upper left corner or its "
                "centre",
                "to be told which of the two they are, or to leave the boxes out",
                "box_anchor: corner",
                "box_anchor: centre",
                "boxes: false",
            )
        first, second = self._values.swapaxes(0, 1)
        second = 2 * second if "radius" in self.axes[0][1] else second
        starts = first - second / 2 if layout == "centre" else first
        corners = np.stack([starts, second if layout == "corners" else starts + second], axis=1)
        names = (
            self.cells[self.class_column] if self.class_column else [UNNAMED_STRUCTURE] * len(first)
        )
        are_blank = self._coordinates.map(is_missing).all(axis=1)
        return {
            line: Box(f"class {name}" if name.isdecimal() else name, box)
            for (line, is_blank), name, box in zip(are_blank.items(), names, corners, strict=True)
            if not is_blank
        }

    @functools.cached_property
    def _units(self) -> BoxUnits:
        if self.settings.box_units:
            return self.settings.box_units
        values = self._values[np.isfinite(self._values)]
        are_whole = not (values % 1).any()
        is_3d = len(self.axes) == 3
        says_mm = bool(find_column(self._coordinates, [".*mm"]))
        if not (are_whole or says_mm) and np.abs(values).max() <= _MAX_FRACTION:
            return "fractions"
        pixels: BoxUnits = "voxels" if is_3d else "pixels"
        if says_mm or (is_3d and not (are_whole and (values >= 0).all())):
            others = ["lps_mm", "ras_mm"]
        elif not are_whole and values.max() <= 100:
            others = ["percent"]
        else:
            return pixels
        raise OpenQuestionError(
            f"the coordinates in {self.file.name} range from {values.min(initial=np.inf):g} to "
            f"{values.max(initial=-np.inf):g}, so they may not be in {pixels}",
            "to be told the unit of the bounding boxes' positions and sizes in that table",
            *(f"box_units: {units}" for units in (others if says_mm else [pixels, *others])),
        )


def _axis_columns(
    file: Spreadsheet, patterns: list[tuple[str, ...]], axis: dict[str, str]
) -> tuple[str, str] | None:
    """Return the two columns of an axis, given the patterns of each."""
    firsts, seconds = (
        find_columns(
            file.columns, [f"(b?box)?({name.format(**axis)})(px|vox|mm)?" for name in names]
        )
        for names in patterns
    )
    return next(
        ((first, second) for first in firsts for second in seconds if first != second), None
    )
