"""Recognise the nodules that are hard to segment, from their image and the readers' mask."""

import numpy as np
import scipy  # Loads its parts on first use.

from quorum.core.arrays import Array, BoolArray

# ASSUME: a nodule is at the wall if a fifth of the 3 voxels around it are tissue (choice).
_SHELL_VOX = 3
_MIN_WALL_SHARE = 0.2
# ASSUME: a nodule has a cavity if its tissue encloses 5 voxels of air in axial slices (choice).
_MIN_CAVITY_VOX = 5
_TISSUE_HU = -400
_AIR_HU = -600
# ASSUME: a large nodule fills a ball of 18 voxels' diameter, as about a tenth do at 1 mm (choice).
_MIN_LARGE_VOX = 3000


def has_hard_shape(image_hu: Array, mask: BoolArray) -> bool:
    """Return whether a nodule is large, at the wall or has a cavity; both arrays are (z, y, x)."""
    is_large = bool(np.count_nonzero(mask) >= _MIN_LARGE_VOX)
    return is_large or is_at_wall(image_hu, mask) or has_cavity(image_hu, mask)


def is_at_wall(image_hu: Array, mask: BoolArray) -> bool:
    """Return whether a nodule touches the chest wall or as much other tissue; both (z, y, x)."""
    shell = scipy.ndimage.binary_dilation(mask, iterations=_SHELL_VOX) & ~mask
    return bool((image_hu[shell] > _TISSUE_HU).mean() >= _MIN_WALL_SHARE)


def has_cavity(image_hu: Array, mask: BoolArray) -> bool:
    """Return whether a nodule's tissue encloses air; both arrays are (z, y, x)."""
    tissue = mask & (image_hu > _TISSUE_HU)
    num_air_vox = sum(
        (image_hu[z][scipy.ndimage.binary_fill_holes(tissue[z])] < _AIR_HU).sum()
        for z in np.flatnonzero(tissue.any(axis=(1, 2)))
    )
    return bool(num_air_vox >= _MIN_CAVITY_VOX)
