"""The only pixels that a page takes: those whose burned-in text is covered."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from typing import override

import numpy as np

from quorum.core.arrays import Array, BoolArray


class ShareablePixels(ABC):
    """An image (channel, z, y, x) with a bar over each line of text, or what was made of one.

    Only `quorum.images.shareable.shareable` makes them of an array. It needs the whole image, since
    a cropped, warped or subtracted name can still be read, but no longer be found. So crop, warp
    and subtract afterwards, with the methods here.
    """

    @property
    @abstractmethod
    def values(self) -> Array:
        """The pixels."""

    @property
    def bars(self) -> BoolArray:
        """Where text is covered, (z, y, x). A `map` forgets that.

        Leave masks and heat maps out there: a model may have traced the letters.
        """
        return np.zeros(self.values.shape[1:], bool)

    @property
    def for_statistics(self) -> Array:
        """The pixels without waiting for the search, as for choosing a window. Never show them."""
        return self.values

    def plane(self, normal: int, index: int, shown_px: int | None = None) -> ShareablePixels:
        """Return a whole plane of an image, one voxel thick. Only that is searched for text.

        Args:
            normal: The axis across it: 0 for z, 1 for y, or 2 for x.
            index: Its position on that axis.
            shown_px: See `find_bars`.
        """
        return self.crop(plane_box(normal, index))

    def facing(self, normal: int) -> ShareablePixels:
        """Return it with an axis as z, so that a `plane` across that becomes a 2D image."""
        return _Derived(np.moveaxis(self.values, 1 + normal, 1), np.moveaxis(self.bars, normal, 0))

    def crop(self, box: Sequence[slice]) -> ShareablePixels:
        """Return the part of an image in a box (z, y, x)."""
        return _Derived(self.values[:, *box], self.bars[*box])

    def map(self, function: Callable[..., Array], *others: ShareablePixels) -> ShareablePixels:
        """Return what a function makes of its values and those of `others`, in any shape.

        The function must take no image from elsewhere.
        """
        return _Derived(function(self.values, *(other.values for other in others)))


def plane_box(normal: int, index: int) -> tuple[slice, ...]:
    """Return the box (z, y, x) of the plane at a position on an axis."""
    return tuple(slice(index, index + 1) if axis == normal else slice(None) for axis in range(3))


class _Derived(ShareablePixels):
    def __init__(self, values: Array, bars: BoolArray | None = None) -> None:
        self._values = values
        self._bars = bars

    @property
    @override
    def values(self) -> Array:
        return self._values

    @property
    @override
    def bars(self) -> BoolArray:
        return super().bars if self._bars is None else self._bars
