"""The masks of BUSI's images, and the callipers and letters that sonographers left on them."""

from collections.abc import Iterable
from pathlib import Path

import numpy as np
from scipy import ndimage

from quorum.core.arrays import Array, ReaderBits
from quorum.core.errors import Dropped
from quorum.images.usable_files import read_usable_image

# ASSUME: only overlaid marks change by this many grey levels from one pixel to the next.
_MARK_CONTRAST = 120
# ASSUME: the gaps in letters and callipers are narrower than twice this.
_CLOSING_PX = 5
_MARGIN_PX = 2


def read_tumours(mask_paths: Iterable[Path], shape: tuple[int, ...]) -> ReaderBits:
    """Return the union of an image's masks as the mask of a single reader: (1, 1, y, x).

    Raises:
        Dropped: If a mask is unusable, or doesn't have the image's `shape`.
    """
    tumours = np.zeros(shape, np.uint8)
    for path in mask_paths:
        channels, _ = read_usable_image(path)
        mask = channels[:1]
        if mask.shape != shape:
            raise Dropped(
                "other size",
                f"the mask {path} is {mask.shape[2:]} pixels, which isn't the size of its image",
            )
        tumours |= mask > 0
    return tumours


def hide_marks(image: Array) -> Array:
    """Return an image (1, 1, y, x) without the callipers and letters drawn on it.

    Suspicious findings are measured more often, so a network would learn the marks instead of the
    tumour. Marks are replaced by the mirrored tissue next to them, which leaves no smooth patch.
    """
    plane = image[0, 0].astype(int)
    contrast = ndimage.maximum_filter(plane, 3) - ndimage.minimum_filter(plane, 3)
    # Closing turns a mark's sharp edges into an area. Padding keeps it from eroding those at the
    # image's border.
    padded_edges = np.pad(contrast > _MARK_CONTRAST, _CLOSING_PX)
    padded_areas = ndimage.binary_closing(padded_edges, iterations=_CLOSING_PX)
    padded_marks = ndimage.binary_dilation(padded_areas, iterations=_MARGIN_PX)
    is_mark = padded_marks[_CLOSING_PX:-_CLOSING_PX, _CLOSING_PX:-_CLOSING_PX]

    _, nearest_tissue = ndimage.distance_transform_edt(is_mark, return_indices=True)
    # Each pixel is mirrored at the nearest pixel of tissue. Tissue is its own nearest, and stays.
    rows, columns = 2 * nearest_tissue - np.indices(plane.shape)
    height, width = plane.shape
    hidden: Array = image[:, :, rows.clip(0, height - 1), columns.clip(0, width - 1)]
    return hidden
