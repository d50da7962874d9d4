"""Pictures of a case: whole planes through its masks, in their true proportions."""

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

import numpy as np
from markupsafe import Markup

from quorum.cases.case import FolderCase
from quorum.core.arrays import Array, FloatArray
from quorum.images.display import Display, best_slices, choose_display
from quorum.images.geometry import Geometry
from quorum.images.instances import Instance
from quorum.images.legend import Legend, ObjectKind
from quorum.images.mask import Mask
from quorum.images.orientation import plane_name, upright_orientation
from quorum.pages.heat_colors import overlay
from quorum.pages.pictures import (
    NUM_READER_COLORS,
    ContourPath,
    Picture,
    object_contour,
    plane_contour,
    resize_plane,
    structure_color,
)
from quorum.pages.pixels import ShareablePixels

if TYPE_CHECKING:
    from quorum.cases.reading import CaseMasks

_SIDE_PX = 320
_OBJECTS_SIDE_PX = 640
_CLOSE_UP_PX = 128
_MIN_CLOSE_UP_VOX = 48
_IGNORED = "ignored"
_WHITE = "#ffffff"


class Outline(NamedTuple):
    """A mask to draw, with its name in `contour_colors` and its label."""

    name: str
    label: str
    mask: Mask
    is_reference: bool = False
    """Whether its line is dashed, as the report's references are."""
    has_halo: bool = False
    """Whether its line has a dark edge, to be seen on a pale image."""
    kind: ObjectKind | None = None
    """What it is, if it is one object. Thousands of these are quick to draw."""
    color: str = ""
    """Replaces the colour of its name."""


def object_outlines(
    instances: Sequence[Instance], legend: Legend, reader: str = ""
) -> list[Outline]:
    """Return an outline for each object: a rectangle for a box, and a contour for an instance.

    Each has the colour of its class or reader, as in `contour_colors`. If there is only one of
    these, the instances have different colours, so that neighbours can be told apart.
    """
    is_by_reader = bool(reader) and _is_by_reader(legend)
    return [
        Outline(
            name=reader if is_by_reader else instance.structure,
            label=f"{instance.structure}, {reader}" if reader else instance.structure,
            mask=instance.mask,
            kind=legend.object_kind,
            color=structure_color(number) if has_own_colors(legend) and not is_by_reader else "",
        )
        for number, instance in enumerate(instances)
    ]


def case_outlines(case: FolderCase, masks: CaseMasks) -> Iterator[Outline]:
    """Yield the outlines of all readers' masks, and of the ignored voxels."""
    for reader, instances in masks.instances.items():
        yield from object_outlines(instances, case.legend, reader)
    for structure, by_reader in () if masks.instances else masks.by_structure.items():
        for reader, mask in by_reader.items():
            name = reader if _is_by_reader(case.legend) else structure
            yield Outline(name, f"{structure}, {reader}", mask)
    if masks.ignored is not None:
        yield Outline(_IGNORED, _IGNORED, Mask.of(masks.ignored), is_reference=True, color=_WHITE)


def has_own_colors(legend: Legend) -> bool:
    """Return whether colours tell instances apart, because there is only one class."""
    return legend.object_kind == "instances" and len(legend.structures) == 1


def contour_colors(legend: Legend) -> dict[str, str]:
    """Return the colour of each structure or, if there is one with several readers, of these."""
    colors = {structure.name: structure_color(k) for k, structure in enumerate(legend.structures)}
    if _is_by_reader(legend):
        colors = {
            name: f"var(--reader{number % NUM_READER_COLORS + 1})"
            for number, name in enumerate(legend.readers)
        }
    has_ignored = legend.ignored or legend.has_skipped_slices
    return colors | ({_IGNORED: _WHITE} if has_ignored else {})


def draw_planes(
    case: FolderCase,
    image: ShareablePixels,
    geometry: Geometry,
    outlines: Sequence[Outline],
    display: Display | None = None,
    heat: FloatArray | None = None,
    slices: Sequence[int] = (),
) -> list[Markup]:
    """Return a 2D image with its contours as SVG, or three planes through a volume's masks.

    The image is (channel, z, y, x). The first plane is that of a volume's slices, if they are
    thick. The display and the slices along z, y and x suit the outlines, unless they are given.
    `heat` is a map (z, y, x) from 0 to 1 to draw on the image.
    """
    masks = [outline.mask for outline in outlines if outline.name != _IGNORED]
    display = display or choose_display(image.for_statistics, masks, case.legend.channels)
    slices = slices or best_slices(masks, geometry.shape)
    colors = contour_colors(case.legend)
    axes = upright_orientation(geometry).order
    if 1 in geometry.shape:
        axes = (geometry.shape.index(1),)

    has_objects = any(outline.kind for outline in outlines)
    is_large_2d = len(axes) == 1 and max(geometry.shape) > _SIDE_PX
    side_px = _OBJECTS_SIDE_PX if has_objects and is_large_2d else _SIDE_PX

    pictures = []
    for axis in axes:
        plane = _Plane(image, geometry, axis, slices[axis], side_px)
        pixels = plane.pixels(display, heat)
        contours = _contours(plane, outlines, colors)
        title = f"{case.name}, {plane_name(geometry.vector(axis))}" if len(axes) > 1 else case.name
        note = display.label if axis == axes[-1] else ""
        pictures.append(Picture(title, pixels, contours, is_resized=True, note=note).inline())
    return pictures


def draw_close_ups(
    case: FolderCase, image: ShareablePixels, geometry: Geometry, outlines: Sequence[Outline]
) -> list[Markup]:
    """Return a small picture of each outline in an image (channel, z, y, x), in its best slice."""
    axis = upright_orientation(geometry).order[0]
    masks = [outline.mask for outline in outlines]
    display = choose_display(image.for_statistics, masks, case.legend.channels)
    colors = contour_colors(case.legend)
    pictures = []
    for outline in outlines:
        mask = outline.mask
        index = best_slices([mask], geometry.shape)[axis]
        plane = _Plane(image, geometry, axis, index, _CLOSE_UP_PX, around=mask)
        pixels = plane.pixels(display)
        contours = _contours(plane, [outline], colors)
        pictures.append(Picture(outline.label, pixels, contours, is_resized=True).inline())
    return pictures


class _Plane:
    """One slice of an image, as radiologists view it: with the front or the head at the top.

    Given a mask, it is a close-up of the part `around` that.
    """

    def __init__(
        self,
        image: ShareablePixels,
        geometry: Geometry,
        axis: int,
        index: int,
        side_px: int,
        around: Mask | None = None,
    ) -> None:
        ranges = [(0, length) for length in geometry.shape]
        if around:
            ranges = _surroundings(around, geometry, axis)
        ranges[axis] = (index, index + 1)
        self.box = [slice(start, stop) for start, stop in ranges]
        whole_slice = image.plane(axis, index, None if around else side_px)
        self._shown = whole_slice.crop([*self.box[:axis], slice(None), *self.box[axis + 1 :]])
        part = geometry.part(ranges)
        self._orientation = upright_orientation(part)
        self._shape = part.shape
        self._side_px = side_px
        extent_mm = np.multiply(part.shape, geometry.spacing_mm)
        sides_mm = extent_mm[list(self._orientation.order[1:])]
        self._size_px = np.maximum(
            np.rint(sides_mm / sides_mm.max() * self._side_px).astype(int), 1
        )

    def pixels(self, display: Display, heat: FloatArray | None = None) -> ShareablePixels:
        """Return its picture (rows, columns, colours), with a map (z, y, x) of the whole image."""

        def draw(values: Array) -> Array:
            levels = display.levels(np.nan_to_num(values))
            pixels = np.dstack([self.fit(colour) for colour in np.moveaxis(levels, -1, 0)])
            if heat is None:
                return pixels
            shares = heat[*self.box].astype(np.float32) * ~self._shown.bars
            return overlay(pixels, self.fit(shares))

        return self._shown.map(draw)

    def fit(self, values: Array) -> Array:
        """Return the values (z, y, x) in `box`, resized to fit into the middle of a square."""
        resized = resize_plane(self._orientation.apply(values)[0], *self._size_px.tolist())
        margins = [(spare // 2, spare - spare // 2) for spare in self._side_px - self._size_px]
        return np.pad(resized, margins)

    def contour(self, mask: Mask) -> str:
        is_inside = mask.within(self.box) & ~self._shown.bars
        return plane_contour(self.fit(is_inside)) if is_inside.any() else ""

    def object_contour(self, mask: Mask, kind: ObjectKind) -> str:
        """Return an object's rectangle or contour, in a time that depends on its size alone."""
        origin = [side.start for side in self.box]
        start = np.maximum([side.start for side in mask.box], origin)
        stop = np.minimum([side.stop for side in mask.box], [side.stop for side in self.box])
        if (start >= stop).any():
            return ""
        upright = self._orientation.apply_to_boxes([start - origin, stop - origin], self._shape)
        zoom = self._size_px / np.take(self._shape, self._orientation.order[1:])
        margins_px = (self._side_px - self._size_px) // 2
        (top, left), (bottom, right) = upright.reshape(2, 3)[:, 1:] * zoom + margins_px
        bars = self._shown.bars[*map(slice, start - origin, stop - origin)]
        is_inside = self._orientation.apply(mask.within(list(map(slice, start, stop))) & ~bars)
        return object_contour(is_inside[0], (left, top, right, bottom), is_box=kind == "boxes")


def _surroundings(mask: Mask, geometry: Geometry, axis: int) -> list[tuple[int, int]]:
    """Return the ranges of a box around a mask: a square across an axis, if the grid allows."""
    spacing_mm = np.array(geometry.spacing_mm)
    extent_mm = np.delete(mask.inside.shape * spacing_mm, axis).max()
    side_mm = max(2 * extent_mm, _MIN_CLOSE_UP_VOX * np.delete(spacing_mm, axis).min())
    sides_vox = np.minimum(np.ceil(side_mm / spacing_mm).astype(int), geometry.shape)
    centers_vox = np.array([(side.start + side.stop) // 2 for side in mask.box])
    starts = np.clip(centers_vox - sides_vox // 2, 0, geometry.shape - sides_vox)
    return list(zip(starts.tolist(), (starts + sides_vox).tolist(), strict=True))


def _contours(
    plane: _Plane, outlines: Sequence[Outline], colors: dict[str, str]
) -> list[ContourPath]:
    halos = []
    lines = []
    for outline in outlines:
        mask, kind = outline.mask, outline.kind
        path = plane.object_contour(mask, kind) if kind else plane.contour(mask)
        css_class = " ".join(filter(None, [kind, "consensus" if outline.is_reference else ""]))
        lines.append(
            ContourPath(css_class, outline.label, path, outline.color or colors[outline.name])
        )
        if outline.has_halo:
            halos.append(ContourPath("halo", outline.label, path))
    return halos + lines


def _is_by_reader(legend: Legend) -> bool:
    return len(legend.structures) == 1 and len(legend.readers) > 1
