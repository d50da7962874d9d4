"""A spreadsheet with a row per box. Blank or zero coordinates say that an image has none."""

import functools
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Literal, Self

import numpy as np
import pandas as pd

from quorum.core.arrays import FloatArray
from quorum.folders.parsers.boxes import Box, ImageBoxes
from quorum.folders.parsers.spreadsheets import Spreadsheet, column_name
from quorum.folders.settings import FolderSettings, OpenQuestionError
from quorum.folders.tables.cells import is_missing
from quorum.folders.tables.columns import (
    CLASS_COLUMNS,
    ID_COLUMNS,
    IMAGE_COLUMNS,
    find_column,
    find_columns,
    standard_columns,
)
from quorum.folders.tables.labels import label_columns
from quorum.images.legend import UNNAMED_STRUCTURE, BoxUnits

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
_KEY_COLUMNS = (*IMAGE_COLUMNS, "(sop)?instanceuid", *ID_COLUMNS, "name")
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
    image_column: str
    reader_column: str | None
    class_column: str | None

    @classmethod
    def of(cls, file: Spreadsheet, settings: FolderSettings) -> Self | None:
        """Return a spreadsheet as a table of boxes, if its columns are those of one."""
        reader = find_column(file.columns, _READER_COLUMNS)
        classes = find_columns(file.columns, _CLASS_COLUMNS)
        keys = [
            key for key in find_columns(file.columns, _KEY_COLUMNS) if key not in (reader, *classes)
        ]
        if chosen := (settings.join_by or {}).get(file.name):
            keys = [key for key in file.columns if key == column_name(chosen)]
        if settings.class_column and column_name(settings.class_column) in file.columns:
            classes = [column_name(settings.class_column)]
        # With a third corner, these are polygons or oriented boxes.
        if not keys or find_column(file.columns, ["x3"]):
            return None
        for layout, *patterns in _LAYOUTS:
            pairs = [_axis_columns(file, patterns, axis) for axis in _AXES]
            if pairs[0] and pairs[1]:
                axes = list(filter(None, pairs))
                return cls(file, settings, layout, axes, keys[0], reader, next(iter(classes), None))
        return None

    @functools.cached_property
    def cells(self) -> pd.DataFrame:
        """Its cells as text, indexed by the rows' lines."""
        return self.file.read()

    def list_groups(self) -> Iterator[tuple[str, str, dict[str, str]]]:
        """Yield each image and reader's first line, image, and reader, patient, part and site."""
        # Here, these number the boxes.
        numbers = find_columns(self.cells, ["id|lesionid"])
        column_of = standard_columns(self.cells.drop(columns=numbers), self.settings.patient_column)
        column_of.pop("class", None)
        column_of |= {"reader": self.reader_column} if self.reader_column else {}
        firsts = self.cells.iloc[[positions[0] for positions in self._groups.values()]]
        for line, cells in zip(self._groups, firsts.to_dict("records"), strict=True):
            fields = {meaning: cells[column] for meaning, column in column_of.items()}
            yield line, cells[self.image_column], fields

    @property
    def has_image_classes(self) -> bool:
        """Whether it is as well a table of classes or findings, on which an image's rows agree."""
        # A list of images has each once, unlike a table that is joined by another ID.
        lists_images = find_column([self.image_column], IMAGE_COLUMNS)
        if lists_images and not self.cells[self.image_column].is_unique:
            return False
        others = self.cells.drop(columns=[self.image_column, *self._coordinates])
        labels = others[label_columns(others.to_dict("list"), self.settings)]
        are_constant = labels.groupby(self.cells[self.image_column]).nunique() == 1
        return bool((are_constant.all() & (labels.nunique() > 1)).any())

    def read(self, line: str) -> ImageBoxes:
        """Return the boxes of the image and reader that first appear in a line.

        Raises:
            OpenQuestionError: If the coordinates can be understood in several ways.
        """
        rows = (self._boxes[position] for position in self._groups[line])
        return ImageBoxes([box for box in rows if box], self._units)

    @functools.cached_property
    def _groups(self) -> dict[str, list[int]]:
        keys = self.cells[list(filter(None, [self.image_column, self.reader_column]))]
        positions = defaultdict(list)
        for position, key in enumerate(keys.itertuples(index=False)):
            positions[key].append(position)
        return {str(keys.index[group[0]]): group for group in positions.values()}

    @functools.cached_property
    def _coordinates(self) -> pd.DataFrame:
        return self.cells[[name for pair in zip(*self.axes, strict=True) for name in pair]]

    @functools.cached_property
    def _values(self) -> FloatArray:
        """The coordinates (row, 2, axis); nan for a cell that isn't a number."""
        numbers = self._coordinates.apply(pd.to_numeric, errors="coerce")
        return np.asarray(numbers, float).reshape(len(numbers), 2, len(self.axes))

    @functools.cached_property
    def _boxes(self) -> list[Box | None]:
        layout = self.settings.box_anchor if self.layout == "unclear" else self.layout
        if layout is None:
            raise OpenQuestionError(
                f"{self.file.name} doesn't say whether {self.axes[0][0]} and {self.axes[1][0]} are "
                "a box's upper left corner or its centre",
                "to be told which, or to leave the boxes out",
                "box_anchor: corner",
                "box_anchor: centre",
                "boxes: false",
            )
        first, second = self._values.swapaxes(0, 1)
        starts = first - second / 2 if layout == "centre" else first
        corners = np.stack([starts, second if layout == "corners" else starts + second], axis=1)
        names = (
            self.cells[self.class_column] if self.class_column else [UNNAMED_STRUCTURE] * len(first)
        )
        are_blank = self._coordinates.map(is_missing).all(axis=1)
        are_zero = (self._values == 0).all(axis=(1, 2))
        return [
            None if is_negative else Box(f"class {name}" if name.isdecimal() else name, box)
            for name, box, is_negative in zip(names, corners, are_blank | are_zero, strict=True)
        ]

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
            f"the coordinates in {self.file.name}, from {values.min(initial=np.inf):g} to "
            f"{values.max(initial=-np.inf):g}, may not be in {pixels}",
            "to be told their units",
            *(f"box_units: {units}" for units in (pixels, *others)),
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
