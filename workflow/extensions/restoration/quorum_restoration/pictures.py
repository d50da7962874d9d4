"""Draw one slice of an image's versions, and of their differences from the target."""

import base64
import io
from collections.abc import Sequence

import numpy as np
from PIL import Image

from quorum.core.arrays import Array, FloatArray
from quorum.images.legend import COLOURS
from quorum.images.shareable import shareable
from quorum.pages.pixels import ShareablePixels
from quorum_restoration.measures import Reference

# Noise only shows pixel by pixel, so a large slice is cropped, and never shrunk.
_MAX_SIDE_PX = 256
_COLOUR_BAR_PARTS = 8
_WINDOW_PERCENTILES = (1, 99)
_DIFFERENCE_PERCENTILE = 99
# From too dark, over no difference, to too bright (ColorBrewer's RdBu).
_DIFFERENCE_COLOURS = np.array([(33, 102, 172), (247, 247, 247), (178, 24, 43)])


def draw_panels(versions: Sequence[FloatArray], reference: Reference) -> tuple[list[Array], float]:
    """Return pictures of some versions (channel, z, y, x) of an image, and their colours' limit.

    The pictures are uint8 (y, x, 1 or 3): the versions, the target, each version's difference from
    the target, and the colour scale that these differences share.
    """
    index = reference.shown_slice
    box = _box_around(reference.is_lesion[index], reference.is_counted[index])
    # As channels of one image, all get a bar where any has text: noise may hide a name from the
    # search in one version, and a network may bring it out in another.
    slices = np.concatenate([image[:, index, None] for image in (*versions, reference.target)])
    shown = shareable(slices).crop([slice(None), *box])
    is_counted = reference.is_counted[index][box] & ~shown.bars[0]
    *planes, target = np.split(shown.values[:, 0], len(versions) + 1)
    window = np.percentile(target, _WINDOW_PERCENTILES)
    differences = [(plane - target).mean(axis=0) * is_counted for plane in planes]
    limit = float(np.percentile(np.abs(differences), _DIFFERENCE_PERCENTILE)) or 1.0
    height, width = is_counted.shape
    ramp = np.zeros((height, width))
    ramp[-max(1, height // _COLOUR_BAR_PARTS) :] = np.linspace(-limit, limit, width)
    panels = [grey_levels(plane, window) for plane in (*planes, target)]
    return panels + [difference_colours(each / limit) for each in (*differences, ramp)], limit


def grey_levels(plane: Array, window: Array) -> Array:
    """Return a slice (channel, y, x) in colour or else its first channel: uint8 (y, x, 1 or 3)."""
    shown = plane if len(plane) == len(COLOURS) else plane[:1]
    return np.interp(np.moveaxis(shown, 0, -1), window, (0, 255)).astype(np.uint8)


def difference_colours(difference: Array) -> Array:
    """Return differences (y, x) from -1 to 1 in blue, white and red: uint8 (y, x, 3)."""
    channels = [np.interp(difference, (-1, 0, 1), levels) for levels in _DIFFERENCE_COLOURS.T]
    return np.stack(channels, axis=-1).astype(np.uint8)


def encode_panels(panels: Sequence[Array]) -> str:
    """Return pictures as the text of a table's cell: PNG files in Base64, separated by spaces."""
    files = []
    for panel in panels:
        file = io.BytesIO()
        Image.fromarray(panel if panel.shape[-1] > 1 else panel[..., 0]).save(file, "png")
        files.append(base64.b64encode(file.getvalue()).decode())
    return " ".join(files)


def decode_panels(text: str) -> list[ShareablePixels]:
    """Undo `encode_panels`."""
    files = (io.BytesIO(base64.b64decode(each)) for each in text.split())
    panels = (np.atleast_3d(np.asarray(Image.open(file, formats=["png"]))) for file in files)
    images = (shareable(np.moveaxis(panel, -1, 0)[:, None]) for panel in panels)
    return [image.map(lambda values: np.moveaxis(values[:, 0], 0, -1)) for image in images]


def _box_around(is_lesion: Array, is_counted: Array) -> tuple[slice, ...]:
    center = np.median(np.argwhere(is_lesion if is_lesion.any() else is_counted), axis=0)
    last_start = np.subtract(is_counted.shape, _MAX_SIDE_PX).clip(min=0)
    starts = np.clip(center.astype(int) - _MAX_SIDE_PX // 2, 0, last_start)
    return tuple(slice(start, start + _MAX_SIDE_PX) for start in starts)
