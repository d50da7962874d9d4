"""Draw one picture per sample: planes through it with outlines, as an SVG."""

import base64
import io
from dataclasses import dataclass

import contourpy
import numpy as np
from markupsafe import Markup
from PIL import Image

from quorum.report import LOOK
from quorum.report.svg import MARKS, draw
from quorum.samples.reader_masks import paste

# ASSUME: pictures of CT are shown from -1000 to 400 HU (the usual lung window, 1400 HU wide)
WINDOW_HU = (-1000.0, 400.0)
MIN_FIELD_VOX, RIM_VOX, GAP_VOX = 36, 16, 1
MAX_SIDE_PX = 320  # for 2D images; larger ones are scaled down
PLANES = ("axial", "coronal", "sagittal")
GAP_GREY, UNCOVERED_GREY = 110, 38


@dataclass(frozen=True)
class View:
    """Which planes to show, and which part of them."""

    slices_zyx: tuple  # the axial, coronal and sagittal slice
    low_zyx: tuple  # the window's first voxel; may lie outside the sample
    field_vox: int  # side of the square window
    planes: tuple = PLANES  # one name per plane; empty for 2D images

    @property
    def width(self) -> int:
        """Total width of the planes side by side, in voxels."""
        return len(self.planes) * (self.field_vox + GAP_VOX) - GAP_VOX


def choose_view(union, consensus) -> View:
    """Return planes through the consensus' largest areas, in a window around the readers' union.

    Both are bool (z, y, x). If they are empty, the centre is shown; 2D images (z = 1) completely.
    """
    middle = tuple(length // 2 for length in union.shape)
    if union.shape[0] == 1:
        field = max(union.shape)
        return View(middle, tuple(m - field // 2 for m in middle), field, ("",))
    base = consensus if consensus.any() else union
    if not base.any():
        return View(middle, tuple(m - MIN_FIELD_VOX // 2 for m in middle), MIN_FIELD_VOX)
    areas = [base.sum(axis=axes) for axes in ((1, 2), (0, 2), (0, 1))]
    where = np.nonzero(union if union.any() else base)
    first, last = ([int(end(index)) for index in where] for end in (np.min, np.max))
    extent = max(b - a + 1 for a, b in zip(first, last, strict=True))
    field = int(np.clip(extent + RIM_VOX, MIN_FIELD_VOX, max(union.shape)))
    low = tuple((a + b + 1 - field) // 2 for a, b in zip(first, last, strict=True))
    return View(tuple(int(area.argmax()) for area in areas), low, field)


def panes(volume, view: View) -> list:
    """Return the planes of a volume in viewing orientation, each (field, field).

    Rows run from front to back in the axial plane, and from head to foot in the others; columns run
    from the patient's right to left, in the sagittal plane from front to back.
    """
    z, y, x = view.slices_zyx
    field, (low_z, low_y, low_x) = view.field_vox, view.low_zyx
    axial = window(volume[z], (low_y, low_x), field)
    if len(view.planes) == 1:
        return [axial]
    coronal = window(volume[:, y], (low_z, low_x), field)[::-1]
    sagittal = window(volume[:, :, x], (low_z, low_y), field)[::-1]
    return [axial, coronal, sagittal]


def window(plane, low, field: int):
    """Return a square part of a plane (rows, columns, ..), padded with zeros."""
    return paste(plane, (-low[0], -low[1], 0)[: plane.ndim], (field, field, *plane.shape[2:]))


def grey_levels(image, is_hu: bool):
    """Return an image (channel, z, y, x) as displayed: uint8 (z, y, x, 1 or 3).

    The first three channels of bytes are colours; otherwise, the first channel is shown: CT in the
    lung window, other images from their 1st to 99th percentile.
    """
    if image.dtype == np.uint8 and len(image) >= 3:
        return np.moveaxis(image[:3], 0, -1)
    values = image[0].astype(np.float32)
    low, high = WINDOW_HU if is_hu else np.percentile(values, [1, 99])
    shares = np.clip((values - low) / ((high - low) or 1), 0, 1)
    return (shares * 255).round().astype(np.uint8)[..., None]


def join_planes(levels, coverage, view: View) -> np.ndarray:
    """Return the planes side by side: uint8 (rows, columns, colours).

    `levels` is uint8 (z, y, x, colours); voxels without `coverage` (z, y, x) are dark grey.
    """
    canvas = np.full((view.field_vox, view.width, levels.shape[-1]), GAP_GREY, np.uint8)
    planes = zip(panes(levels, view), panes(coverage, view), strict=True)
    for index, (plane, covered) in enumerate(planes):
        left = index * (view.field_vox + GAP_VOX)
        shown = np.where(covered[..., None], plane, UNCOVERED_GREY)
        canvas[:, left : left + view.field_vox] = shown
    return canvas


def outline_path(volume, view: View, level: float = 0.5) -> str:
    """Return the outline of `volume` at `level` in all planes as the `d` of an SVG path.

    Units are voxels of the picture, from its upper left corner. The contour is interpolated
    linearly between voxel centres: for a mask, it is halfway between inside and outside. Empty if
    no value is above the level.
    """
    parts = []
    for index, plane in enumerate(panes(np.asarray(volume, dtype=np.float32), view)):
        if plane.max() < level:
            continue
        shift = index * (view.field_vox + GAP_VOX) + 0.5
        # A border of zeros closes every line at the window's edge.
        for points in contourpy.contour_generator(z=np.pad(plane, 1)).lines(level):
            parts.append(path_of(points[:, 0] - 1 + shift, points[:, 1] - 1 + 0.5))
    return "".join(parts)


def path_of(x, y) -> str:
    """Return a closed line as path data, without collinear points."""
    steps = np.stack([np.diff(x), np.diff(y)], axis=1)
    # How far each step deviates from the previous one: the area of a parallelogram.
    turns = np.abs(steps[:-1, 0] * steps[1:, 1] - steps[:-1, 1] * steps[1:, 0])
    keep = np.concatenate([[True], turns > 1e-6, [False]])
    places = [f"{a:.1f} {b:.1f}" for a, b in zip(x[keep], y[keep], strict=True)]
    return f"M{'L'.join(places)}Z"


def draw_picture(canvas, paths: list, view: View, title: str) -> Markup:
    """Return the planes of `join_planes` with their outlines as one SVG element.

    Each path has CSS classes, a label and path data. If the title starts with one of MARKS, the
    picture has it as well.
    """
    height, width = canvas.shape[:2]
    picture, stream = Image.fromarray(canvas.squeeze()), io.BytesIO()
    if len(view.planes) == 1:
        picture.thumbnail((MAX_SIDE_PX, MAX_SIDE_PX))
    is_grey = canvas.shape[-1] == 1
    picture.save(stream, "PNG" if is_grey else "JPEG", quality=90)
    data = base64.b64encode(stream.getvalue()).decode()
    address = f"data:image/{'png' if is_grey else 'jpeg'};base64,{data}"
    letter = width / 36
    words = [
        (index * (view.field_vox + GAP_VOX) + letter / 2, 1.2 * letter, plane)
        for index, plane in enumerate(view.planes)
    ]
    marks = filter(title.startswith, MARKS.values())
    words += [(letter / 2, height - letter / 2, mark) for mark in marks]
    return draw("picture", width, height, title, address, paths, letter, words)


def whole_file(picture: Markup) -> str:
    """Return a picture as a standalone SVG file, including its style."""
    style = (LOOK / "outlines.css").read_text(encoding="utf-8")
    head, rest = str(picture).split(">", 1)
    return f"{head}><style>{style}</style>{rest}\n"
