"""Padding: the pixels of a CT in which the scanner measured nothing."""

import numpy as np
from numpy.typing import NDArray

from quorum.core.arrays import Array

# ASSUME: below -1500 HU, nothing was measured: air is -1000, noise reaches at most -1300, and
# scanners fill the area outside their circle with -2000 to -3072 without always declaring it
# (LIDC-IDRI-0001 declares -2000 but contains -1024 x 1 - 1024 = -2048 HU).
PADDING_BELOW_HU = -1500.0

OUTSIDE_HU = -3024
"""The value of padding in a scan in memory, as many scanners write it."""


def whole_hu(hu: Array) -> NDArray[np.int16]:
    """Return values rounded to whole HU, with `OUTSIDE_HU` in place of padding and nan."""
    if hu.dtype.kind == "f":
        hu = np.rint(hu)
    # False for nan.
    is_measured = hu >= np.int16(PADDING_BELOW_HU)
    clipped = hu.clip(np.int16(OUTSIDE_HU), np.int16(np.iinfo(np.int16).max))
    clipped[~is_measured] = OUTSIDE_HU
    return clipped.astype(np.int16, copy=False)
