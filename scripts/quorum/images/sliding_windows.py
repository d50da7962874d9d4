"""Apply a network to a volume that is larger than its crop, in overlapping windows.

The result is that of `monai.inferers.SlidingWindowInferer(mode="gaussian")`, which a test checks.

Source: Isensee 2021 (doi 10.1038/s41592-020-01008-z).
"""

import itertools
from collections.abc import Callable, Sequence

import numpy as np

from quorum.core.arrays import Array, FloatArray

# ASSUME: windows overlap by half and are weighted less towards their edges (as in nnU-Net,
# doi 10.1038/s41592-020-01008-z).
WINDOW_OVERLAP = 0.5
# ASSUME: in a large image, by a quarter (as in MONAI), which takes a third of the time in 3D.
LARGE_IMAGE_WINDOW_OVERLAP = 0.25
# ASSUME: an image is large if it has more voxels than 20 crops.
LARGE_IMAGE_NUM_CROPS = 20

# Both as in MONAI.
_SIGMA_PER_WINDOW = 0.125
_MIN_WEIGHT = 1e-3


def blend_windows(
    predict: Callable[[Array], FloatArray], volume: Array, window_vox: Sequence[int], overlap: float
) -> FloatArray:
    """Return the mean of the windows' predictions, weighted less towards their edges: (z, y, x).

    Args:
        predict: From a window (1, z, y, x) to one value for each of its voxels, (z, y, x).
        volume: (z, y, x), at least as large as a window.
        window_vox: The windows' size along z, y, x.
        overlap: The share of a window that its neighbour covers too, from 0 to below 1.
    """
    sides = zip(volume.shape, window_vox, strict=True)
    boxes = list(itertools.product(*(_windows_along(side, size, overlap) for side, size in sides)))
    weights = _gaussian_weights(window_vox)
    total = np.zeros(volume.shape, np.float32)
    total_weight = np.zeros(volume.shape, np.float32)
    for box in boxes:
        total[box] += predict(volume[box][None]) * weights
        total_weight[box] += weights
    return total / total_weight


def gaussian_profile(size: int) -> FloatArray:
    """Return a window's weights along an axis of `size` voxels: highest in its centre."""
    from_center = np.arange(size, dtype=np.float32) - (size - 1) / 2
    sigma = _SIGMA_PER_WINDOW * size
    return np.exp(from_center**2 / (-2 * sigma**2))


def _windows_along(side: int, size: int, overlap: float) -> list[slice]:
    """Return the windows of `size` voxels along an axis of `side` voxels.

    The last one moves back to end with the volume.
    """
    stride = max(int(size * (1 - overlap)), 1)
    last_start = side - size
    return [slice(start, start + size) for start in [*range(0, last_start, stride), last_start]]


def _gaussian_weights(window_vox: Sequence[int]) -> FloatArray:
    """Return a window's weights (z, y, x): highest in its centre, and never quite 0."""
    along_z, along_y, along_x = map(gaussian_profile, window_vox)
    weights: FloatArray = along_z[:, None, None] * along_y[:, None] * along_x
    return weights.clip(min=_MIN_WEIGHT)
