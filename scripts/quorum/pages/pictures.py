"""Pictures of images: planes through them with the contours of masks, as SVG."""

import base64
import colorsys
import io
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import NamedTuple, TypeAlias

import contourpy
import numpy as np
import pandas as pd
from markupsafe import Markup
from numpy.typing import ArrayLike
from PIL import Image

from quorum.core.arrays import Array, BoolArray, paste, strips
from quorum.core.data_kinds import DATA_LABELS
from quorum.pages.pixels import ShareablePixels
from quorum.pages.templating import read_style, render_fragment

Volume: TypeAlias = Array | list[Array]
"""An array (z, y, x, ...), or only its slices that a view shows, from `PictureView.read_slices`."""

GAP_GREY = 110
UNCOVERED_GREY = 38
NUM_READER_COLORS = 8
"""The number of reader colours in contours.css."""
MAX_SIDE_PX = 320
"""The side of a 2D image's picture. A larger one is scaled down."""

# Bright enough for any grey, and the most distinct first. The first is `tone0` of contours.css.
_STRUCTURE_COLORS = (
    *("#ffe83d", "#3cb4ff", "#ff4d4d", "#3ddc5a", "#f05cf0", "#ff9a2e", "#4ff5e6", "#9470ff"),
    *("#ffb3cf", "#c4ff8a", "#ffedcc", "#1fa392", "#c9c9ff", "#a3a818", "#e02d86", "#4466ff"),
)
# The golden angle, in turns, keeps the hues of further structures far apart.
_HUE_STEP = 0.381966

_PLANES = ("axial", "coronal", "sagittal")
_MIN_SIDE_PX = 36
_RIM_PX = 16  # around the masks, both sides together
_GAP_PX = 1  # between two planes
_LETTERS_PER_WIDTH = 36
_LINES_PER_HEIGHT = 22
_MIN_FONT_PX = 3
_MOSAIC_COLUMNS = 16
_MOSAIC_TILE_PX = 56
_MOSAIC_FRAME_PX = 2


@dataclass(frozen=True)
class PictureView:
    """Which planes to show, and which part of them.

    Attributes:
        slices_zyx: The axial, coronal and sagittal slice.
        start_zyx: The first pixel of the window. It may lie outside the sample.
        side_px: The side of the square window.
        is_2d: Whether only the slice across z is shown.
        zoom_zyx: The pixels per voxel along each axis, which give the planes true proportions.
        bars: Those of each shown slice, if they are known. No contour is drawn there.
    """

    slices_zyx: Sequence[int]
    start_zyx: Sequence[int]
    side_px: int
    is_2d: bool = False
    zoom_zyx: Sequence[float] = (1, 1, 1)
    bars: Sequence[BoolArray] = ()

    @staticmethod
    def around(center_zyx: Sequence[int], side_px: int, spacing_mm: Sequence[float]) -> PictureView:
        """Return the planes through a voxel, in a window centred on it."""
        zoom = np.divide(spacing_mm, min(spacing_mm))
        start = (np.add(center_zyx, 0.5) * zoom).astype(int) - side_px // 2
        return PictureView(center_zyx, start.tolist(), side_px, zoom_zyx=zoom.tolist())

    def read_slices(self, read: Callable[[tuple[slice, ...]], Array]) -> list[Array]:
        """Return the shown slices of a volume, given what reads a box of it as (z, y, x, ...)."""
        slices = []
        for axis, position in enumerate(self.slices_zyx[: 1 if self.is_2d else 3]):
            box = [slice(None)] * 3
            box[axis] = slice(position, position + 1)
            slices.append(read(tuple(box)).squeeze(axis))
        return slices

    def left_of(self, plane: int) -> int:
        """Return the pixel column at which a plane starts; 0 is axial, 1 coronal, 2 sagittal."""
        return plane * (self.side_px + _GAP_PX)


class ContourPath(NamedTuple):
    """A line in a picture, with its classes of contours.css and its `contour_path`."""

    css_class: str
    label: str
    path: str
    color: str = ""
    """Replaces the colour of its classes."""


@dataclass(frozen=True)
class Picture:
    """Pixels with contours and labels.

    Attributes:
        title: Its tooltip. A warning at its start is also written on the picture.
        pixels: uint8 (rows, columns, 1 or 3).
        contours: In the order of drawing.
        view: What the pixels show, if they are from `join_planes`.
        is_resized: Whether the pixels are interpolated anyway, and needn't be stored exactly.
        note: A few words in its lower right corner, such as the name of its window.
    """

    title: str
    pixels: ShareablePixels
    contours: Sequence[ContourPath] = ()
    view: PictureView | None = None
    is_resized: bool = False
    note: str = ""

    def inline(self) -> Markup:
        """Return the SVG element for a page."""
        height, width = self.pixels.values.shape[:2]
        font_size = min(width / _LETTERS_PER_WIDTH, max(height / _LINES_PER_HEIGHT, _MIN_FONT_PX))
        return render_fragment(
            "picture.svg.j2",
            title=self.title,
            is_2d=self.view is not None and self.view.is_2d,
            width=width,
            height=height,
            image_url=self._data_url(),
            contours=[contour for contour in self.contours if contour.path],
            font_size=font_size,
            note=self.note,
            labels=self._labels(font_size),
        )

    def _data_url(self) -> str:
        """Return the pixels as a URL that holds them: PNG for exact grey values, or else JPEG."""
        is_exact = self.pixels.values.shape[-1] == 1 and not self.is_resized
        max_side_px = MAX_SIDE_PX if self.view and self.view.is_2d else None
        return data_url(self.pixels, "png" if is_exact else "jpeg", max_side_px)

    def _labels(self, font_size: float) -> list[tuple[float, float, str]]:
        """Return x, y and text of the planes' names and of the warning."""
        margin = font_size / 2
        labels = []
        if self.view and not self.view.is_2d:
            for number, plane in enumerate(_PLANES):
                labels.append((self.view.left_of(number) + margin, 1.2 * font_size, plane))
        for warning in (label.tag for label in DATA_LABELS.values() if label.tag):
            if self.title.startswith(warning):
                labels.append((margin, len(self.pixels.values) - margin, warning))
        return labels


def standalone(svg: Markup) -> str:
    """Return the result of `Picture.inline` as an SVG file, with its style."""
    opening_tag, rest = str(svg).split(">", 1)
    return f"{opening_tag}><style>{read_style('contours.css')}</style>{rest}\n"


def structure_color(number: int) -> str:
    """Return the colour, as #rrggbb, that a structure has on every page. It is counted from 0."""
    if number < len(_STRUCTURE_COLORS):
        return _STRUCTURE_COLORS[number]
    saturation = 0.45 if number % 2 else 0.8
    levels = colorsys.hsv_to_rgb(number * _HUE_STEP % 1, saturation, 255)
    return f"#{bytes(map(round, levels)).hex()}"


def choose_view(
    shown: BoolArray, slices_zyx: Sequence[int], spacing_mm: Sequence[float]
) -> PictureView:
    """Return a square window around a mask (z, y, x), for three slices in true proportions.

    If the mask is empty, or the image is 2D (z = 1), all of the image is shown.
    """
    is_2d = len(shown) == 1
    zoom = np.divide(spacing_mm, min(spacing_mm[1:] if is_2d else spacing_mm))
    if is_2d:
        zoom[0] = 1
    size_px = np.rint(shown.shape * zoom).astype(int)
    side = int(size_px.max())
    start = size_px // 2 - side // 2
    if not is_2d and shown.any():
        filled = [np.flatnonzero(shown.any(axis=axes)) for axes in ((1, 2), (0, 2), (0, 1))]
        ends_vox = np.array([(indices[0], indices[-1] + 1) for indices in filled])
        first, stop = np.rint(ends_vox.T * zoom).astype(int)
        side = int(np.clip((stop - first).max() + _RIM_PX, _MIN_SIDE_PX, side))
        start = (first + stop - side) // 2
    return PictureView(slices_zyx, start.tolist(), side, is_2d, zoom.tolist())


def cut_planes(volume: Volume, view: PictureView) -> list[Array]:
    """Return the planes of a volume (z, y, x, ...) as radiologists view them, each (side, side).

    Rows run from front to back in the axial plane, and from head to foot in the others. Columns run
    from the patient's right to left, and in the sagittal plane from front to back.
    """
    return _fit_to_view(_slices(volume, view), view)


def display_levels(image: Array, window: tuple[float, float] | None = None) -> Array:
    """Return an image (channel, z, y, x) as it is displayed: uint8 (z, y, x, 1 or 3).

    The first channel is shown in grey, in a window from black to white: by default from its 1st to
    its 99th percentile. Without a window, a uint8 image with three or more channels is shown in
    colour instead, with the first three as RGB.
    """
    if window is None and image.dtype == np.uint8 and len(image) >= 3:
        return np.moveaxis(image[:3], 0, -1)
    low, high = window or np.percentile(image[0].astype(np.float32), [1, 99], overwrite_input=True)
    grey = []
    for strip in strips(image[0]):
        shares = np.clip((strip.astype(np.float32) - low) / ((high - low) or 1), 0, 1)
        grey.append((shares * 255).round().astype(np.uint8))
    levels: Array = np.concatenate(grey, axis=-2)
    return levels[..., None]


def resize_plane(plane: Array, height: int, width: int) -> Array:
    """Return a plane (rows, columns) resized with antialiasing: as uint8 if it is, or float32."""
    dtype = np.uint8 if plane.dtype == np.uint8 else np.float32

    def resize(values: Array, num_rows: int) -> Array:
        image = Image.fromarray(np.asarray(values, dtype))
        return np.asarray(image.resize((width, num_rows), Image.Resampling.BILINEAR))

    if len(parts := strips(plane)) > 1:
        plane = np.concatenate([resize(strip, len(strip)) for strip in parts])
    return resize(plane, height)


def join_planes(
    slices: Sequence[ShareablePixels], coverage: Volume, view: PictureView
) -> ShareablePixels:
    """Return a view's slices of `display_levels` side by side: uint8 (rows, columns, colours).

    Voxels without `coverage` (z, y, x) are dark grey.
    """

    def join(*levels: Array) -> Array:
        planes = cut_planes(list(levels), view)
        width = view.left_of(len(planes)) - _GAP_PX
        pixels = np.full((view.side_px, width, planes[0].shape[-1]), GAP_GREY, np.uint8)
        for number, is_covered in enumerate(cut_planes(coverage, view)):
            left = view.left_of(number)
            shown = pixels[:, left : left + view.side_px]
            shown[:] = planes[number]
            shown[is_covered < 0.5] = UNCOVERED_GREY
        return pixels

    return slices[0].map(join, *slices[1:])


def contour_path(volume: Volume, view: PictureView) -> str:
    """Return the contour of a mask, in all planes, as the `d` of an SVG path.

    Units are pixels from the picture's upper left corner. The contour lies halfway between the
    centres of the voxels inside and outside.
    """
    return _planes_contour(_slices(volume, view), view)


def label_contours(labels: Volume, table: Array, view: PictureView) -> list[str]:
    """Return each structure's `contour_path`, given the values and the table of a `LabelMap`."""
    slices = _slices(labels, view)
    paths = []
    for is_inside in table.T > 0:
        masks = [is_inside[values] for values in slices]
        paths.append(_planes_contour(masks, view))
    return paths


def object_path(inside: BoolArray, corners: Array, view: PictureView, *, is_box: bool) -> str:
    """Return the `contour_path` of one object, or a box's rectangles, whatever the image's size.

    Args:
        inside: Its mask within its box (z, y, x), on any grid.
        corners: Where that box starts and stops among the view's voxels: (2, zyx).
        view: One that shows the whole box.
        is_box: Whether to draw rectangles.
    """
    paths = []
    corners_px = corners * view.zoom_zyx - view.start_zyx
    for normal, position in enumerate(view.slices_zyx[: 1 if view.is_2d else 3]):
        start, stop = corners[:, normal]
        if not start <= position + 0.5 < stop:
            continue
        if view.bars and not is_box and _is_under_bar(corners, view.bars[normal], normal):
            continue
        rows, columns = np.delete(corners_px, normal, axis=1).T
        top, bottom = view.side_px - rows if normal else rows
        left, right = columns + view.left_of(normal)
        depth = (position + 0.5 - start) / (stop - start)
        plane = np.moveaxis(inside, normal, 0)[int(depth * inside.shape[normal])]
        paths.append(object_contour(plane, (left, top, right, bottom), is_box=is_box))
    return "".join(paths)


def object_contour(plane: BoolArray, edges_px: Sequence[float], *, is_box: bool) -> str:
    """Return a box's rectangle, or the contour of an instance's plane (rows, columns) within it.

    `edges_px` are the box's left, top, right and bottom in the picture.
    """
    left, top, right, bottom = edges_px
    if is_box:
        return f"M{left:.1f} {top:.1f}H{right:.1f}V{bottom:.1f}H{left:.1f}Z"
    zoom_xy = np.divide((right - left, bottom - top), plane.shape[::-1])
    return plane_contour(plane, start_xy=(left, top), zoom_xy=zoom_xy)


def plane_contour(
    plane: Array, level: float = 0.5, *, start_xy: ArrayLike = (0, 0), zoom_xy: ArrayLike = (1, 1)
) -> str:
    """Return `contour_path` for one plane (rows, columns), enlarged and moved to `start_xy`."""
    is_inside = plane >= level
    rows = np.flatnonzero(is_inside.any(axis=1))
    if not len(rows):
        return ""
    # Only the box around the inside and its neighbours is searched.
    columns = np.flatnonzero(is_inside.any(axis=0))
    first_row, first_column = max(int(rows[0]) - 1, 0), max(int(columns[0]) - 1, 0)
    box = plane[first_row : rows[-1] + 2, first_column : columns[-1] + 2].astype(np.float32)
    # A border of zeros closes every line at the window's edge. The points (x, y) then need -1
    # for that border, and +0.5 to count from the first voxel's corner instead of its centre.
    offset = np.array([first_column - 0.5, first_row - 0.5])
    lines = map(np.asarray, contourpy.contour_generator(z=np.pad(box, 1)).lines(level))
    return "".join(_closed_path((offset + points) * zoom_xy + start_xy) for points in lines)


def data_url(pixels: ShareablePixels, image_format: str, max_side_px: int | None = None) -> str:
    """Return a URL that holds uint8 (rows, columns, 1 or 3), as `png` or `jpeg`."""
    values = pixels.values
    image = Image.fromarray(values[..., 0] if values.shape[-1] == 1 else values)
    if max_side_px:
        # This shrinks a larger image in place.
        image.thumbnail((max_side_px, max_side_px))
    stream = io.BytesIO()
    image.save(stream, image_format, quality=90)
    return f"data:image/{image_format};base64,{base64.b64encode(stream.getvalue()).decode()}"


def stored_images(table: pd.DataFrame, column: str) -> list[Array]:
    """Return an image (1, 1, y, x) per row of a table, whose `column` has its flattened pixels.

    The table's columns `num_rows` and `num_columns` give each image's shape.
    """
    rows = table[[column, "num_rows", "num_columns"]].itertuples(index=False)
    return [np.reshape(values, (1, 1, *shape)) for values, *shape in rows]


def mosaic(
    images: Sequence[ShareablePixels], title: str, *, zoom: int | None = None, frame_grey: int = 0
) -> Markup:
    """Return grey images (1, 1, y, x), with values from 0 to 255, as a grid in one SVG element.

    Each image is enlarged `zoom` times; by default as often as fits into `_MOSAIC_TILE_PX`, but at
    least once. Black tiles fill up the last row.
    """
    factor = zoom or max(1, _MOSAIC_TILE_PX // max(images[0].values.shape))

    def lay_out(*values: Array) -> Array:
        enlarged = [np.kron(image[0, 0], np.ones((factor, factor))) for image in values]
        tiles = [np.pad(image, _MOSAIC_FRAME_PX, constant_values=frame_grey) for image in enlarged]
        while len(tiles) % _MOSAIC_COLUMNS:
            tiles.append(np.zeros_like(tiles[0]))
        starts = range(0, len(tiles), _MOSAIC_COLUMNS)
        pixels = np.block([tiles[start : start + _MOSAIC_COLUMNS] for start in starts])
        return pixels.astype(np.uint8)[..., None]

    return Picture(title, images[0].map(lay_out, *images[1:])).inline()


def _planes_contour(masks: Sequence[Array], view: PictureView) -> str:
    """Return the contour of a mask's slices across z, y and x."""
    if view.bars:
        masks = [mask * ~bars for mask, bars in zip(masks, view.bars, strict=True)]
    return "".join(
        plane_contour(plane, 0.5, start_xy=(view.left_of(number), 0))
        for number, plane in enumerate(_fit_to_view(masks, view))
    )


def _is_under_bar(corners: Array, bars: BoolArray, normal: int) -> bool:
    """Return whether the centre of a box (2, zyx) is under a bar of the slice across an axis."""
    center = np.delete(corners.mean(axis=0), normal).astype(int)
    return bool(bars[*center.clip(0, np.subtract(bars.shape, 1))])


def _slices(volume: Volume, view: PictureView) -> list[Array]:
    return volume if isinstance(volume, list) else view.read_slices(volume.__getitem__)


def _fit_to_view(slices: Sequence[Array], view: PictureView) -> list[Array]:
    """Return the slices across z, y and x as `cut_planes` does."""
    planes = []
    for normal, values in enumerate(slices):
        first_row, first_column = np.delete(view.start_zyx, normal).tolist()
        zoomed = _zoom(values, np.delete(view.zoom_zyx, normal))
        square = _cut_square(zoomed, first_row, first_column, view.side_px)
        planes.append(square if normal == 0 else square[::-1])
    return planes


def _zoom(plane: Array, factors: Array) -> Array:
    """Return a plane (rows, columns, ...) enlarged by two factors, interpolated linearly."""
    height, width = np.rint(plane.shape[:2] * factors).astype(int).tolist()
    if (height, width) == plane.shape[:2]:
        return plane
    channels = np.moveaxis(np.atleast_3d(plane), -1, 0).astype(np.float32)
    zoomed = [resize_plane(channel, height, width) for channel in channels]
    return np.dstack(zoomed).reshape(height, width, *plane.shape[2:])


def _cut_square(plane: Array, first_row: int, first_column: int, side: int) -> Array:
    """Return a square of a plane (rows, columns, ...), padded with zeros."""
    # Where the plane's origin is in the square. A colour axis, if any, isn't shifted.
    start = (-first_row, -first_column, 0)[: plane.ndim]
    return paste(plane, start, (side, side, *plane.shape[2:]))


def _closed_path(points: Array) -> str:
    """Return a closed line (points, xy) as an SVG path through its corners only.

    The last of the given points must repeat the first. It is dropped: `Z` closes the path.
    """
    steps = np.diff(points, axis=0)
    # The cross product of each step with the next is 0 where the line runs straight.
    turns = np.abs(steps[:-1, 0] * steps[1:, 1] - steps[:-1, 1] * steps[1:, 0])
    # `turns` covers the inner points. The first point is always kept, and its repetition never.
    is_corner = np.concatenate([[True], turns > 1e-6, [False]])
    corners = [f"{x:.1f} {y:.1f}" for x, y in points[is_corner].tolist()]
    return f"M{'L'.join(corners)}Z"
