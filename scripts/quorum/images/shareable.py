"""The one way from an image to a page."""

from collections.abc import Callable
from functools import cached_property, partial
from typing import override

import numpy as np

from quorum.core.arrays import Array, BoolArray
from quorum.images.burned_in_text import draw_bars, find_bars, find_bars_in_volume
from quorum.pages.pixels import ShareablePixels


def shareable(image: Array, *, may_have_text: bool = True) -> ShareablePixels:
    """Return an image with its burned-in text covered, as pages take it.

    The search waits until pixels are needed, so showing three planes of a volume searches three.

    Args:
        image: (channel, z, y, x), with whole planes: before any crop, warp or difference. Text in
            one channel is covered in all, so pass an image's versions as its channels.
        may_have_text: False skips the search, for pixels that can't have any, such as a colour
            scale, or a cube from within the lungs.
    """
    return _WholeImage(image, find_bars_in_volume if may_have_text else None)


class _WholeImage(ShareablePixels):
    def __init__(self, image: Array, search: Callable[[Array], BoolArray] | None) -> None:
        self._image = image
        self._search = search
        self._planes: dict[tuple[int, int, int | None], ShareablePixels] = {}

    @cached_property
    @override
    def values(self) -> Array:
        return draw_bars(self._image, self.bars)

    @cached_property
    @override
    def bars(self) -> BoolArray:
        return self._search(self._image) if self._search else np.zeros(self._image.shape[1:], bool)

    @property
    @override
    def for_statistics(self) -> Array:
        return self._image

    @override
    def plane(self, normal: int, index: int, shown_px: int | None = None) -> ShareablePixels:
        key = (normal, index, shown_px)
        if key not in self._planes:
            plane = self._image[:, *[slice(None)] * normal, index : index + 1]
            search = partial(find_bars, normal=normal, shown_px=shown_px) if self._search else None
            self._planes[key] = _WholeImage(plane, search)
        return self._planes[key]
