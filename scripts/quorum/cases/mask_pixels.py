"""Decode a mask's image file, and keep it for a command that goes through the masks repeatedly."""

import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np
from PIL import Image, ImageOps

from quorum.core.arrays import Array
from quorum.images import tiff_files
from quorum.images.geometry import Geometry
from quorum.images.suffixes import RASTER_SUFFIXES
from quorum.images.usable_files import read_usable_image

_MAX_KEPT_BYTES = 128 << 20


class MaskPixels(NamedTuple):
    """What a file stores, before it is known what that means.

    Attributes:
        values: (channel, z, y, x).
        geometry: Their grid.
        indices: (y, x), if the values are the colours of a palette.
        alpha: (y, x), if they have an opacity.
    """

    values: Array
    geometry: Geometry
    indices: Array | None = None
    alpha: Array | None = None


class _Kept:
    """The first files that fit. Later ones replace none, as each pass starts with the first."""

    def __init__(self) -> None:
        self._by_path: dict[str, MaskPixels] = {}
        self._num_bytes = 0

    def read(self, path: str) -> MaskPixels:
        if path not in self._by_path:
            pixels = _decode(path)
            num_bytes = sum(part.nbytes for part in pixels if isinstance(part, np.ndarray))
            if self._num_bytes + num_bytes > _MAX_KEPT_BYTES:
                return pixels
            self._num_bytes += num_bytes
            self._by_path[path] = pixels
        kept = self._by_path[path]
        return kept._replace(values=kept.values.copy(order="K"))


# Not a context variable, because the threads of a pool wouldn't see one.
_kept: list[_Kept] = []


def read_mask_pixels(path: str) -> MaskPixels:
    """Return a file's pixels.

    Raises:
        Dropped: If it is unusable.
    """
    return _kept[-1].read(path) if _kept else _decode(path)


@contextlib.contextmanager
def keeping_mask_pixels() -> Iterator[None]:
    """Decode each mask only once, as far as they fit into 128 MB. No file may change meanwhile."""
    _kept.append(_Kept())
    try:
        yield
    finally:
        _kept.pop()


def _decode(path: str) -> MaskPixels:
    pixels = MaskPixels(*read_usable_image(path))
    is_raster = path.lower().endswith(RASTER_SUFFIXES)
    if not is_raster or pixels.geometry.shape[0] > 1 or tiff_files.is_array(Path(path)):
        return pixels
    with open(path, "rb") as stream, Image.open(stream) as stored:
        # Only these need a second decoding, which counts with thousands of files.
        if stored.mode == "P":
            return pixels._replace(indices=np.asarray(ImageOps.exif_transpose(stored)))
        if "A" in stored.mode:
            alpha = ImageOps.exif_transpose(stored).getchannel("A")
            return pixels._replace(alpha=np.asarray(alpha))
    return pixels
