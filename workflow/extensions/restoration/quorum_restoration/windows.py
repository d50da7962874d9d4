"""Restore a whole image in sliding windows. Scoring and `quorum predict` both do it this way."""

from collections.abc import Callable, Iterator, Sequence

import numpy as np

from quorum.core.array_backend import ArrayBackend
from quorum.core.arrays import FloatArray
from quorum.images.sliding_windows import SlidingWindow, even_starts, stitch
from quorum.inference.crops import NetworkImage


def restore_image(
    restore_crop: Callable[[FloatArray], FloatArray],
    image: NetworkImage,
    crop_vox: Sequence[int],
    num_outputs: int,
) -> FloatArray:
    """Return the restored image (channel, z, y, x), on the scale of the samples' targets.

    Args:
        restore_crop: From a crop of the image to its target, both (channel, z, y, x).
        image: On its own grid.
        crop_vox: The size of the windows.
        num_outputs: The target's channels.
    """

    def restore_windows(windows: Sequence[SlidingWindow]) -> Iterator[FloatArray]:
        return (restore_crop(image.crop(window.start, crop_vox)) for window in windows)

    same_grid = [np.eye(side, dtype=np.float32) for side in image.shape_vox]
    starts = even_starts(image.shape_vox, crop_vox)
    restored = np.zeros((num_outputs, *image.shape_vox), np.float32)
    for tile in stitch(
        restore_windows, same_grid, crop_vox, num_outputs, starts=starts, backend=ArrayBackend()
    ):
        restored[:, *tile.box] = tile.probabilities
    return restored
