"""Pictures of a case: whole planes through its masks, in their true proportions."""

from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
from markupsafe import Markup
from PIL import Image

from quorum.core.arrays import Array
from quorum.folders.cases import Case
from quorum.folders.reading import CaseMasks, open_scans, read_channels, read_masks
from quorum.images.geometry import Geometry
from quorum.images.legend import HU, Legend
from quorum.images.mask import Mask
from quorum.images.orientation import plane_name, upright_orientation
from quorum.pages.pictures import Contour, Picture, View, contour_path, display_levels

_SIDE_PX = 320
_VIEW = View((0, 0, 0), (0, 0, 0), _SIDE_PX, is_2d=True)
# contours.css has so many colours.
_NUM_COLOURS = 8
_IGNORED = "ignored"


class Outline(NamedTuple):
    """A mask (z, y, x) to draw, with its name in `contour_classes` and its label."""

    name: str
    label: str
    mask: Array


def contour_classes(legend: Legend) -> dict[str, str]:
    """Return the CSS class of each structure or, if there is one with several readers, of these."""
    names = legend.readers if _is_by_reader(legend) else [one.name for one in legend.structures]
    classes = {name: f"reader{index % _NUM_COLOURS + 1}" for index, name in enumerate(names)}
    return classes | ({_IGNORED: "consensus"} if legend.ignored else {})


def draw_case(case: Case, root: Path) -> list[Markup]:
    """Return a 2D image with its contours as SVG, or three planes through a volume's smallest mask.

    The first plane is that of the volume's slices, if they are thick.

    Raises:
        Dropped: If a file is unusable.
    """
    scans = open_scans(case, root)
    masks = read_masks(case, root, scans)
    image: Array = np.zeros((1, *masks.geometry.shape), np.uint8)
    if case.images:
        image = read_channels(case, root, scans).values
    all_masks = (mask for drawn in masks.drawn.values() for mask in drawn.values())
    center = central_slices(all_masks, masks.geometry)
    return draw_planes(case, image, masks.geometry, _outlines(case, masks), center)


def central_slices(masks: Iterable[Mask], geometry: Geometry) -> list[int]:
    """Return the upright slices (z, y, x) in which the smallest of some masks is largest."""
    filled = (mask for mask in masks if mask.num_voxels)
    smallest = min(filled, key=lambda mask: mask.num_voxels, default=None)
    orientation = upright_orientation(geometry)
    if smallest is None:
        return [geometry.shape[axis] // 2 for axis in orientation.order]
    upright = orientation.apply(smallest.to_array())
    voxels = np.unravel_index(np.flatnonzero(upright), upright.shape)
    return [int(np.bincount(indices).argmax()) for indices in voxels]


def draw_planes(
    case: Case, image: Array, geometry: Geometry, outlines: Iterable[Outline], center: Sequence[int]
) -> list[Markup]:
    """Return the pictures of `draw_case` for an image (channel, z, y, x), at `central_slices`."""
    orientation = upright_orientation(geometry)
    image = orientation.apply(image)
    upright = orientation.apply_to_geometry(geometry)
    axes = [upright.shape.index(1)] if 1 in upright.shape else [0, 1, 2]
    extent_mm = np.multiply(upright.shape, upright.spacing_mm)
    views = {axis: upright_orientation(_one_plane(upright, axis)) for axis in axes}
    sides_mm = {axis: extent_mm[list(view.order[1:])] for axis, view in views.items()}

    def cut(volume: Array, axis: int) -> Array:
        """Return a plane as radiologists view it, with the front or the head at the top."""
        # Unlike `np.take`, this doesn't copy a turned volume first.
        _, in_plane, _ = np.split(volume, [center[axis], center[axis] + 1], axis - 3)
        return views[axis].apply(in_plane)[..., 0, :, :]

    contours: dict[int, list[Contour]] = {axis: [] for axis in axes}
    for name, label, mask in outlines:
        volume = orientation.apply(mask)
        for axis in axes:
            plane = cut(volume, axis).astype(np.float32)
            path = contour_path(_fit(plane, sides_mm[axis])[None], _VIEW)
            contours[axis].append(Contour(contour_classes(case.legend)[name], label, path))

    is_hu = any(channel.unit == HU for channel in case.legend.channels[:1])
    pictures = []
    for axis in axes:
        levels = display_levels(np.nan_to_num(cut(image, axis))[:, None], is_hu=is_hu)[0]
        colours = [_fit(plane, sides_mm[axis]) for plane in np.moveaxis(levels, -1, 0)]
        title = f"{case.name}, {plane_name(upright.vector(axis))}" if len(axes) > 1 else case.name
        picture = Picture(title, np.dstack(colours), contours[axis], is_resized=True)
        pictures.append(picture.inline())
    return pictures


def _one_plane(geometry: Geometry, axis: int) -> Geometry:
    box = [(0, length) for length in geometry.shape]
    box[axis] = (0, 1)
    return geometry.part(box)


def _outlines(case: Case, masks: CaseMasks) -> Iterator[Outline]:
    for structure, drawn in masks.drawn.items():
        for reader, mask in drawn.items():
            name = reader if _is_by_reader(case.legend) else structure
            yield Outline(name, f"{structure}, {reader}", mask.to_array())
    if masks.ignored is not None:
        yield Outline(_IGNORED, _IGNORED, masks.ignored)


def _is_by_reader(legend: Legend) -> bool:
    return len(legend.structures) == 1 and len(legend.readers) > 1


def _fit(plane: Array, extent_mm: Array) -> Array:
    """Return a plane resized to fit into the middle of a square."""
    size = np.maximum(np.rint(extent_mm / extent_mm.max() * _SIDE_PX).astype(int), 1)
    resized = Image.fromarray(plane).resize((size[1], size[0]), Image.Resampling.BILINEAR)
    margins = [(spare // 2, spare - spare // 2) for spare in _SIDE_PX - size]
    return np.pad(np.asarray(resized), margins)
