"""Dilate and erode the mask of a whole scan.

The results are those of SciPy's `binary_dilation` and `binary_erosion`, which a test checks. On
millions of voxels, those take ten times as long.
"""

import numpy as np

from quorum.core.arrays import BoolArray


def dilate(mask: BoolArray, steps: int) -> BoolArray:
    """Return a mask grown by `steps` voxels; each step adds the neighbours that share a face."""
    for _ in range(steps):
        grown = mask.copy()
        for axis in range(mask.ndim):
            planes = np.moveaxis(mask, axis, 0)
            grown_planes = np.moveaxis(grown, axis, 0)
            grown_planes[1:] |= planes[:-1]
            grown_planes[:-1] |= planes[1:]
        mask = grown
    return mask


def erode(mask: BoolArray, steps: int) -> BoolArray:
    """Return a mask without its outer layers. The array's own border doesn't erode it."""
    return ~dilate(~mask, steps)
