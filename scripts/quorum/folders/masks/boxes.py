"""Put the boxes of all cases on their images' grids, and count those that don't fit."""

import itertools
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TypeAlias

import numpy as np
from PIL import ExifTags, Image

from quorum.cases.case import BoxVox, FolderCase, MaskSource
from quorum.cases.grids import CaseGrid
from quorum.cases.settings import BoxFrame, OpenQuestionError
from quorum.core.arrays import FloatArray
from quorum.core.errors import Dropped, InputError
from quorum.core.facts import Fact, joined
from quorum.folders.masks.readers import change_masks
from quorum.folders.parsers.boxes import Box, ImageBoxes
from quorum.images.even_slices import EvenSlices
from quorum.images.geometry import Geometry
from quorum.images.legend import UNNAMED_STRUCTURE, BoxUnits
from quorum.images.scans import Scan
from quorum.images.suffixes import LOSSY_SUFFIXES
from quorum.images.usable_files import require_same_grid, require_same_size
from quorum.images.whole_series import uneven_slices

_BoxesByClass: TypeAlias = dict[str, set[BoxVox]]

# Tools that count from 1, or round fractions, reach this far beyond an image.
_MAX_OVERHANG_VOX = 1.5
_MAX_COORDINATE = 1e9
_MAX_CLASSES = 200
_PATIENT_UNITS = ("lps_mm", "ras_mm")
_NO_FINDING = re.compile(r"no[\W_]?(finding|lesion|tumou?r|abnormality)s?", re.IGNORECASE)

# By EXIF orientation: whether the stored image is transposed, and then flipped along y and x.
_TO_UPRIGHT = {
    2: (False, False, True),
    3: (False, True, True),
    4: (False, True, False),
    5: (True, False, False),
    6: (True, False, True),
    7: (True, True, True),
    8: (True, True, False),
}
_UNROTATED = (False, False, False)

# Each issue, and what is done about it.
_EMPTY = ("boxes without an area", "these boxes are left out")
_FLAT = (
    "boxes without a slice",
    "these boxes are left out; zmax must be the slice after a box's last slice",
)
_OUTSIDE = ("boxes outside their image", "these boxes are left out")
_PLACEHOLDER = ("boxes that stand for no finding", "these boxes are left out")
_DUPLICATE = ("duplicate boxes", "each counts once")
_CROPPED = ("boxes partly outside their image", "these boxes are cropped")
_ROTATED = ("images with an EXIF rotation", "their boxes are taken as drawn on the upright image")
_SEVERAL_SERIES = (
    "images of several series",
    "their boxes count the voxels of the first channel; if they were drawn on another, give them "
    "in mm, with `box_units`",
)


class BoxPlacer:
    """Rounds boxes to the edges of voxels, file by file, and then gives them to their cases."""

    def __init__(self, frame: BoxFrame | None = None) -> None:
        self._frame = frame
        self._shows_upright = False
        self._placed: dict[str, _BoxesByClass] = {}
        self._cases_by_issue: dict[tuple[str, str], list[str]] = defaultdict(list)

    def place(
        self, file: ImageBoxes, path: str, case: FolderCase, grid: CaseGrid, scans: Sequence[Scan]
    ) -> None:
        """Keep those boxes of a mask's path that are in the image of its case.

        In a DICOM series, their coordinates count the stored slices.

        Raises:
            Dropped: If they were drawn on another image, or none of them is usable.
        """
        slices = uneven_slices(grid.scan)
        geometry = grid.scan.geometry if grid.scan and slices else grid.geometry
        depth, height, width = geometry.shape
        rotation = _rotation(case.images[0])
        is_transposed, *flips = rotation if self._frame == "stored" else _UNROTATED
        xy_order = -1 if is_transposed else 1
        stated_px: Sequence[float] = width, height
        has_size = bool(file.size_px and all(file.size_px))
        if file.size_px and has_size:
            stated_px = file.size_px[::xy_order]
        is_2d = any(box.corners.shape[1] == 2 for box in file.boxes)
        stated = (1 if is_2d else depth, *stated_px[::-1])
        require_same_size(f"the image in {Path(path).name}", stated, "its file", geometry.shape)
        boxes = [box for box in file.boxes if not _is_placeholder(box, file.units)]
        if num_placeholders := len(file.boxes) - len(boxes):
            self._cases_by_issue[_PLACEHOLDER] += [case.name] * num_placeholders
        placed: _BoxesByClass = defaultdict(set)
        for name, corners in boxes:
            if not (name and (np.abs(corners) < _MAX_COORDINATE).all()):
                raise Dropped("incomplete box", f"a box in {path} lacks its class or a coordinate")
            edges = _to_edges(corners[:, ::xy_order], file.units, geometry)
            for axis in np.flatnonzero(flips) + 1:
                edges[:, axis] = geometry.shape[axis] - edges[::-1, axis]
            inside = np.clip(edges, 0, geometry.shape)
            start = np.minimum(np.rint(inside[0]), np.subtract(geometry.shape, 1))
            stop = np.maximum(np.rint(inside[1]), start + 1)
            box = tuple(zip(map(int, start), map(int, stop), strict=True))
            sides_vox = edges[1] - edges[0]
            if sides_vox[0] == 0:
                self._cases_by_issue[_FLAT].append(case.name)
            elif sides_vox.min() <= 0 or sides_vox[1:].max() < 1:
                self._cases_by_issue[_EMPTY].append(case.name)
            elif (inside[0] == inside[1]).any():
                self._cases_by_issue[_OUTSIDE].append(case.name)
            elif box in placed.get(name, ()):
                self._cases_by_issue[_DUPLICATE].append(case.name)
            else:
                placed[name].add(box)
                if np.abs(edges - inside).max() > _MAX_OVERHANG_VOX:
                    self._cases_by_issue[_CROPPED].append(case.name)
        if boxes and not placed:
            raise Dropped("no usable box", f"all boxes in {path} are empty or outside the image")
        if placed and any(rotation) and self._frame != "stored":
            self._cases_by_issue[_ROTATED].append(case.name)
            # A tool that states the upright size of one sideways image shows them all upright.
            self._shows_upright |= rotation[0] and has_size and width != height
        if placed and file.units not in _PATIENT_UNITS and _have_other_grids(scans):
            self._cases_by_issue[_SEVERAL_SERIES].append(case.name)
        self._placed[path] = {
            name: {_on_even_slices(box, slices) if slices else box for box in class_boxes}
            for name, class_boxes in placed.items()
        }

    def require_known_frame(self) -> None:
        """Raise an `OpenQuestionError` if it is open which image the boxes were drawn on."""
        rotated = self._cases_by_issue.get(_ROTATED)
        if rotated and not (self._frame == "upright" or self._shows_upright):
            raise OpenQuestionError(
                f"{len(set(rotated))} annotated images have an EXIF rotation, such as {rotated[0]}",
                "to be told whether your annotation tool showed them upright, as most viewers do, "
                "or as they are stored",
                "box_frame: upright",
                "box_frame: stored",
            )
        if _SEVERAL_SERIES in self._cases_by_issue and self._frame != "first_channel":
            raise OpenQuestionError(
                "the boxes count voxels, but the DICOM series of a case have different grids",
                "to be told that they were drawn on the first channel; otherwise, boxes in mm",
                "box_frame: first_channel",
            )

    def assign(self, cases: Sequence[FolderCase]) -> list[FolderCase]:
        """Return the cases with a source for each reader and class, also one without boxes.

        Raises:
            InputError: If there are too many classes.
        """
        names = sorted({name for placed in self._placed.values() for name in placed})
        if len(names) > _MAX_CLASSES:
            raise InputError(
                f"the bounding boxes in your annotations have {len(names)} classes, which is too "
                f"many: {joined(names)}",
                f"at most {_MAX_CLASSES} classes",
                "give similar boxes the same class or, if the classes were read from the wrong "
                "column of a spreadsheet, add `class_column: COLUMN` to the file quorum.yaml in "
                "your data folder",
            )

        def split(source: MaskSource) -> Iterator[MaskSource]:
            placed = self._placed.get(source.path, {})
            for name in names or [UNNAMED_STRUCTURE]:
                yield replace(source, structure=name, boxes=tuple(sorted(placed.get(name, ()))))

        return change_masks(cases, split)

    @property
    def outside(self) -> list[str]:
        """The case of each box that is outside its image."""
        return self._cases_by_issue.get(_OUTSIDE, [])

    def facts(self) -> Iterator[Fact]:
        """Yield a warning for each kind of issue, with its count and its cases."""
        for (issue, effect), names in self._cases_by_issue.items():
            text = f"{issue}: {len(names)}, such as in {joined(dict.fromkeys(names))}"
            yield Fact("warning", text, effect)


def add_negatives(cases: Sequence[FolderCase]) -> list[FolderCase]:
    """Return the cases with a source without a path for each reader who has no file of them."""
    readers = dict.fromkeys(source.reader for case in cases for source in case.masks)
    results = []
    for case in cases:
        present = {source.reading for source in case.masks}
        present.update(file.reader for file in case.unusable)
        empty = (MaskSource("", reader, coding="boxes") for reader in readers)
        lacking = (source for source in empty if source.reading not in present)
        results.append(replace(case, masks=(*case.masks, *lacking)))
    return results


def _is_placeholder(box: Box, units: BoxUnits) -> bool:
    """Return whether a box only says that there is none, as 0, 0, 1, 1 does."""
    fillers = (-1, 0, 1) if units in ("pixels", "voxels") else (-1, 0)
    return bool(_NO_FINDING.fullmatch(box.name) or np.isin(box.corners, fillers).all())


def _to_edges(corners: FloatArray, units: BoxUnits, geometry: Geometry) -> FloatArray:
    """Return corners (2, xy or xyz) as a start and a stop (2, zyx), in voxels from the edge."""
    num_axes = corners.shape[1]
    edges = np.array([[0.0] * 3, [1.0] * 3])
    if units in _PATIENT_UNITS:
        signs = (-1, -1, 1) if units == "ras_mm" else (1, 1, 1)
        ranges = [*corners.T, [geometry.origin_lps_mm[2]]][:3]
        points = [
            geometry.lps_to_index(np.multiply(signs, xyz)) for xyz in itertools.product(*ranges)
        ]
        given = np.array([np.min(points, axis=0), np.max(points, axis=0)])[:, -num_axes:] + 0.5
    else:
        shape = np.array(geometry.shape[-num_axes:])
        given = corners[:, ::-1] * {"fractions": shape, "percent": shape / 100}.get(units, 1)
    edges[:, -num_axes:] = given
    return edges


def _on_even_slices(box: BoxVox, slices: EvenSlices) -> BoxVox:
    along_z, *in_plane = box
    start, stop = np.searchsorted(slices.nearest, along_z).tolist()
    start = min(start, len(slices.nearest) - 1)
    return ((start, max(stop, start + 1)), *in_plane)


def _rotation(path: str) -> tuple[bool, bool, bool]:
    """Return an image's entry of `_TO_UPRIGHT`."""
    if not path.lower().endswith(LOSSY_SUFFIXES):
        return _UNROTATED
    with Image.open(path) as image:
        return _TO_UPRIGHT.get(image.getexif().get(ExifTags.Base.Orientation, 1), _UNROTATED)


def _have_other_grids(scans: Sequence[Scan]) -> bool:
    try:
        for scan in scans[1:]:
            require_same_grid("a series", scan.geometry, "the first", scans[0].geometry)
    except Dropped:
        return True
    return False
