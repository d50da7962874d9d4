"""The picture of a case: each reader's contour on the image, and a map of their votes."""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

import matplotlib
import numpy as np
from markupsafe import Markup
from matplotlib.colors import to_hex
from scipy import ndimage

from quorum.agreement.objects import CaseObjects
from quorum.agreement.structure import StructureMasks
from quorum.cases.case import FolderCase
from quorum.cases.planes import Outline, draw_planes
from quorum.core.arrays import Array, BoolArray, IntArray, paste
from quorum.images.geometry import Geometry, flip_array, tight_box
from quorum.images.lesions import find_lesions, largest_missed, number_masks
from quorum.images.mask import Mask
from quorum.images.shareable import shareable
from quorum.images.whole_series import axial_geometry
from quorum.pages.pictures import data_url, display_levels, plane_contour
from quorum.pages.pixels import ShareablePixels

PANEL_PX = 280
"""The side of each of a picture's four panels."""

_PLANES = ("axial", "coronal", "sagittal")
_VIEW_OVER_LESION = 1.4
_MIN_VIEW_VOX = 32
_DETAIL_ZOOM = 5
_MAX_IMAGE_PX = 800
_LETTER_PX = 8.5
_LEGEND_HANDLE_PX = 48


@dataclass(frozen=True)
class PlaneView:
    """A square view of a plane.

    Attributes:
        title: What it shows.
        shape: The rows and columns of voxels that are stretched over it.
        image_url: Its pixels; empty without an image.
        paths: Each reader's and model's contour [voxels].
        side: Its width [mm or pixels].
    """

    title: str
    shape: tuple[int, ...]
    image_url: str
    paths: dict[str, str]
    side: float

    @property
    def scale_bar(self) -> float:
        """A round length of at most a third of its side."""
        power = 10.0 ** math.floor(math.log10(self.side / 3))
        return max(step * power for step in (0.5, 1, 2, 5) if step * power <= self.side / 3)


class LegendEntry(NamedTuple):
    """A name below the panels, with its colour, its left edge [px] and its line from 0."""

    name: str
    color: str
    left: float
    line: int


def draw_panels(structure: StructureMasks, image: Array | None) -> list[PlaneView]:
    """Return four views of where the masks differ most. `image` is (channel, z, y, x).

    In 3D, they are three planes through one lesion, and the votes. With several lesions, a
    projection of all of them replaces one plane. In 2D, they are the whole image and a detail, each
    with contours and with votes. A lesion that was missed comes before a disputed contour.
    """
    scene = _Scene(structure, image)
    masks = list(scene.masks.values())
    union = np.logical_or.reduce(masks)
    disputed = union & ~np.logical_and.reduce(masks)
    if not disputed.any():
        disputed = union
    lesions = find_lesions(Mask.of(union), structure.spacing_mm).masks
    cropped = [Mask.of(mask) for mask in masks]
    num_readers = len(structure.readers)
    if missed := largest_missed(lesions, cropped[:num_readers], cropped[num_readers:]):
        disputed = missed.to_array()
    if structure.is_2d:
        whole, detail = scene.windows_2d(disputed)
        return [
            scene.contours("contours", whole),
            scene.contours("largest difference", detail),
            scene.votes(detail),
            scene.votes(whole),
        ]
    numbers = number_masks(lesions, union.shape)
    number = np.bincount(numbers[disputed], minlength=1).argmax()
    windows = scene.windows_3d(union & (numbers == number))
    titles = _PLANES if structure.has_spacing else ("xy", "xz", "yz")
    planes = list(map(scene.contours, titles, windows))
    if len(lesions) > 1:
        planes = [scene.projection(), *planes[:2]]
    return [*planes, scene.votes(windows[0])]


def draw_objects(
    objects: CaseObjects,
    structure: str,
    case: FolderCase,
    image: Array | None,
    geometry: Geometry,
    colors: Mapping[str, str],
) -> dict[str, list[Markup]]:
    """Return by their titles the `draw_planes` of a class's objects, and of the unmatched ones."""
    if image is None:
        image = np.zeros((1, *geometry.shape), np.uint8)
    kind = case.legend.object_kind
    outlines = {
        each: Outline(name, name, each.mask, name in objects.models, kind=kind, color=colors[name])
        for name in objects.by_name
        for each in objects.of_class(name, structure)
    }
    unmatched = objects.unmatched()
    views = {
        "all objects": list(outlines.values()),
        "unmatched in any pair": [outlines[each] for each in outlines if each in unmatched],
    }
    pixels = shareable(image)
    return {
        title: draw_planes(case, pixels, geometry, shown) for title, shown in views.items() if shown
    }


def lay_out_legend(colors: Mapping[str, str]) -> list[LegendEntry]:
    """Return the names in lines as wide as three panels. The key to the votes takes the fourth."""
    entries = []
    left = 0.0
    line = 0
    for name, color in colors.items():
        width = _LEGEND_HANDLE_PX + _LETTER_PX * len(name)
        if left and left + width > 3 * PANEL_PX:
            left = 0.0
            line += 1
        entries.append(LegendEntry(name, color, left, line))
        left += width
    return entries


def vote_colors(num_readers: int) -> list[str]:
    """Return the colours of 1 to `num_readers` votes: warm if disputed, grey if unanimous."""
    disputed = matplotlib.colormaps["plasma"](np.linspace(0.55, 0.95, num_readers - 1))
    return [*map(to_hex, disputed), "#c9d2dc"]


class _Window(NamedTuple):
    """A box of the grid that is one voxel thick along the axis `normal`."""

    normal: int
    start: IntArray
    shape: IntArray

    @property
    def slice_start(self) -> IntArray:
        """The first voxel of the whole slice in which it lies."""
        return np.where(np.arange(3) == self.normal, self.start, 0)

    def cut(self, array: Array, array_start: IntArray | int = 0) -> Array:
        """Return its part of an array (z, y, x) as (rows, columns), with the head at the top."""
        plane = paste(array, array_start - self.start, self.shape).squeeze(self.normal)
        return plane[::-1] if self.normal else plane


class _Scene:
    """A case's masks and image. In 3D, their axes are reoriented to those of the patient."""

    def __init__(self, structure: StructureMasks, image: Array | None) -> None:
        geometry = structure.geometry
        box_shape = np.array(structure.votes.shape)
        if structure.is_2d:
            # The axis of length 1 comes first.
            order = sorted(range(3), key=lambda axis: geometry.shape[axis] > 1)
            flips = (False, False, False)
        else:
            order = list(geometry.axial_order())
            flips = axial_geometry(geometry).canonical_flips()

        def reorient(array: Array) -> Array:
            return flip_array(np.moveaxis(array, np.subtract(order, 3), (-3, -2, -1)), flips)

        self.shape = np.array(geometry.shape)[order]
        self.spacing_mm = structure.spacing_mm[order]
        flipped_start = self.shape - (structure.start + box_shape)[order]
        self.start = np.where(flips, flipped_start, structure.start[order])
        masks = structure.readers | structure.models
        self.masks = {name: reorient(mask.mask) for name, mask in masks.items()}
        self.image = None if image is None else shareable(reorient(image[:3]))
        self.vote_counts = reorient(structure.votes)
        self.num_readers = len(structure.readers)

    def windows_2d(self, disputed: BoolArray) -> tuple[_Window, _Window]:
        """Return the whole image, and the part of it with the most disputed pixels."""
        side_mm = (self.shape * self.spacing_mm)[1:].max()
        whole = self._window(0, self.shape // 2, side_mm)
        detail_mm = max(side_mm / _DETAIL_ZOOM, _MIN_VIEW_VOX * self.spacing_mm[1:].min())
        reach_vox = (detail_mm / 2 / self.spacing_mm[1:]).astype(int) + 1
        density = ndimage.uniform_filter(disputed[0].astype(np.float32), reach_vox, mode="constant")
        center = np.unravel_index((density * disputed).argmax(), disputed.shape)
        return whole, self._window(0, self.start + center, float(detail_mm))

    def windows_3d(self, lesion: BoolArray) -> list[_Window]:
        """Return the largest cross-sections of a lesion."""
        low, high = np.array([(side.start, side.stop) for side in tight_box(lesion, margin=0)]).T
        extent_mm = ((high - low) * self.spacing_mm).max()
        side_mm = max(_VIEW_OVER_LESION * extent_mm, _MIN_VIEW_VOX * self.spacing_mm.min())
        windows = []
        for normal, other_axes in enumerate([(1, 2), (0, 2), (0, 1)]):
            center = (low + high) // 2
            center[normal] = lesion.sum(axis=other_axes).argmax()
            windows.append(self._window(normal, self.start + center, float(side_mm)))
        return windows

    def projection(self) -> PlaneView:
        """Return the contours of all masks, seen through all slices."""
        shape = np.array(self.vote_counts.shape)
        side_mm = (shape * self.spacing_mm)[1:].max()
        window = self._window(0, shape // 2 * (0, 1, 1), side_mm)
        paths = {}
        for name, mask in self.masks.items():
            projected = window.cut(mask.max(axis=0, keepdims=True))
            # Searching every slice of the image for the letters that it may trace takes too long.
            bars = shareable(projected[None, None].astype(np.uint8)).bars[0]
            paths[name] = plane_contour(projected & ~bars)
        return self._panel("all lesions, projected", window, "", paths)

    def contours(self, title: str, window: _Window) -> PlaneView:
        """Return the image with all contours."""
        masks = {name: window.cut(mask, self.start) for name, mask in self.masks.items()}
        image_url = ""
        if self.image is not None:
            plane = self.image.plane(window.normal, window.start[window.normal])
            image_url = _encode(plane.map(partial(self._levels, window)), "jpeg")
            bars = window.cut(plane.bars, window.slice_start)
            masks = {name: mask & ~bars for name, mask in masks.items()}
        paths = {name: plane_contour(mask) for name, mask in masks.items()}
        return self._panel(title, window, image_url, paths)

    def votes(self, window: _Window) -> PlaneView:
        """Return the map of how many readers drew each voxel."""
        palette = matplotlib.colors.ListedColormap(["black", *vote_colors(self.num_readers)])
        counts = window.cut(self.vote_counts, self.start)
        if self.image is not None:
            plane = self.image.plane(window.normal, window.start[window.normal])
            counts = counts * ~window.cut(plane.bars, window.slice_start)
        votes = shareable(counts[None, None], may_have_text=False)
        pixels = votes.map(lambda values: palette(values[0, 0], bytes=True)[..., :3])
        return self._panel("readers’ votes", window, _encode(pixels, "png"), {})

    def _levels(self, window: _Window, plane: Array) -> Array:
        """Return a window's picture (rows, columns, 3), given its whole slice of the image."""
        channels = np.stack([window.cut(channel, window.slice_start) for channel in plane])
        is_covered = window.cut(np.broadcast_to(True, tuple(self.shape)))
        # The grey levels follow what the window shows of the image.
        levels = display_levels(channels[:, is_covered][:, None])[0]
        pixels = np.zeros((*is_covered.shape, 3), np.uint8)
        # Dimmed, muted colours let the contours stand out.
        pixels[is_covered] = 0.3 * levels + 0.5 * levels.mean(axis=-1, keepdims=True)
        return pixels

    def _window(self, normal: int, center: IntArray, side_mm: float) -> _Window:
        in_plane_mm = np.delete(self.spacing_mm, normal)
        # With a whole number of the thicker voxels, the window is square.
        side_mm = float(np.ceil(side_mm / in_plane_mm.max()) * in_plane_mm.max())
        shape = np.rint(side_mm / self.spacing_mm).astype(int)
        shape[normal] = 1
        return _Window(normal, center - shape // 2, shape)

    def _panel(
        self, title: str, window: _Window, image_url: str, paths: dict[str, str]
    ) -> PlaneView:
        shape = tuple(np.delete(window.shape, window.normal).tolist())
        side = float(shape[1] * np.delete(self.spacing_mm, window.normal)[1])
        return PlaneView(title, shape, image_url, paths, side)


def _encode(pixels: ShareablePixels, image_format: str) -> str:
    is_small = max(pixels.values.shape[:2]) < PANEL_PX
    return data_url(pixels, "png" if is_small else image_format, _MAX_IMAGE_PX)
