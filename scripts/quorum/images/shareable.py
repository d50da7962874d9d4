"""The one way from an image to a page."""

from collections.abc import Callable, Sequence
from functools import cached_property
from typing import override

import numpy as np

from quorum.core.arrays import Array, BoolArray
from quorum.images.text_bars import draw_bars, find_bars, find_bars_in_volume
from quorum.pages.pixels import ShareablePixels, plane_box


def shareable(
    image: Array, *versions: Array, may_have_text: bool = True, bars: BoolArray | None = None
) -> ShareablePixels:
    """Return an image with its burned-in text covered, as pages take it.

    The search waits until pixels are needed, so showing three planes of a volume searches three.
    Pass the whole volume all the same, since a plane's neighbours tell its text from anatomy.

    Args:
        image: (channel, z, y, x), with whole planes: before any crop, warp or difference.
        versions: Other images on its grid, such as a network's input and output. Their text is
            covered too, since noise or blur may hide a name from the search in some of them.
        may_have_text: False skips the search, for pixels that can't have any, such as weights, or
            a cube from within the lungs.
        bars: Where its text is, (z, y, x), if it was searched before it was resampled.
    """
    if bars is not None:
        return _Covered(image, lambda: bars)
    return _WholeImage(image, [image, *versions] if may_have_text else [])


def shareable_plane(
    read: Callable[[tuple[slice, ...]], ShareablePixels],
    shape: Sequence[int],
    normal: int,
    index: int,
    shown_px: int | None = None,
) -> ShareablePixels:
    """Return a `plane` of an image on the disk. The rest is only read if that seems to have text.

    Args:
        read: Returns a box (z, y, x) of the image as `shareable`.
        shape: The image's size along z, y and x.
        normal: The axis across the plane.
        index: Its position on that axis.
        shown_px: See `find_bars`.
    """
    alone = read(plane_box(normal, index)).plane(normal, 0, shown_px)
    if shape[normal] == 1 or not alone.bars.any():
        return alone
    return read((slice(None),) * 3).plane(normal, index, shown_px)


class _Covered(ShareablePixels):
    def __init__(self, image: Array, search: Callable[[], BoolArray]) -> None:
        self._image = image
        self._search = search

    @cached_property
    @override
    def values(self) -> Array:
        return draw_bars(self._image, self.bars)

    @cached_property
    @override
    def bars(self) -> BoolArray:
        return self._search()

    @property
    @override
    def for_statistics(self) -> Array:
        return self._image


class _WholeImage(_Covered):
    def __init__(self, image: Array, searched: Sequence[Array]) -> None:
        super().__init__(image, lambda: _joined(image, searched, find_bars_in_volume))
        self._searched = searched
        self._planes: dict[tuple[int, int, int | None], ShareablePixels] = {}

    @override
    def plane(self, normal: int, index: int, shown_px: int | None = None) -> ShareablePixels:
        key = (normal, index, shown_px)
        if key not in self._planes:
            image, searched = self._image[:, *plane_box(normal, index)], self._searched
            self._planes[key] = _Covered(
                image, lambda: _joined(image, searched, lambda each: find_bars(each, *key))
            )
        return self._planes[key]


def _joined(
    image: Array, searched: Sequence[Array], search: Callable[[Array], BoolArray]
) -> BoolArray:
    """Return the bars on an image that a search finds in any of some versions."""
    bars = np.zeros(image.shape[1:], bool)
    for version in searched:
        bars |= search(version)
    return bars
