"""The one way from an image to a page."""

from collections.abc import Callable, Sequence
from functools import cached_property, partial
from typing import override

import numpy as np

from quorum.core.arrays import Array, BoolArray
from quorum.images.burned_in_text import draw_bars, find_bars, find_bars_in_volume
from quorum.pages.pixels import ShareablePixels


def shareable(image: Array, *versions: Array, may_have_text: bool = True) -> ShareablePixels:
    """Return an image with its burned-in text covered, as pages take it.

    The search waits until pixels are needed, so showing three planes of a volume searches three.

    Args:
        image: (channel, z, y, x), with whole planes: before any crop, warp or difference.
        versions: Other images on its grid, such as a network's input and output. Their text is
            covered too, since noise or blur may hide a name from the search in some of them.
        may_have_text: False skips the search, for pixels that can't have any, such as weights, or
            a cube from within the lungs.
    """
    return _WholeImage(image, [image, *versions] if may_have_text else [], find_bars_in_volume)


class _WholeImage(ShareablePixels):
    def __init__(
        self, image: Array, searched: Sequence[Array], search: Callable[[Array], BoolArray]
    ) -> None:
        self._image = image
        self._searched = searched
        self._search = search
        self._planes: dict[tuple[int, int, int | None], ShareablePixels] = {}

    @cached_property
    @override
    def values(self) -> Array:
        return draw_bars(self._image, self.bars)

    @cached_property
    @override
    def bars(self) -> BoolArray:
        bars = np.zeros(self._image.shape[1:], bool)
        for version in self._searched:
            bars |= self._search(version)
        return bars

    @property
    @override
    def for_statistics(self) -> Array:
        return self._image

    @override
    def plane(self, normal: int, index: int, shown_px: int | None = None) -> ShareablePixels:
        key = (normal, index, shown_px)
        if key not in self._planes:
            box = (*[slice(None)] * (1 + normal), slice(index, index + 1))
            searched = [version[box] for version in self._searched]
            search = partial(find_bars, normal=normal, shown_px=shown_px)
            self._planes[key] = _WholeImage(self._image[box], searched, search)
        return self._planes[key]
