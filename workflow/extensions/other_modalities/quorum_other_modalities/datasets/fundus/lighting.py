"""Correct the illumination of photographs of the retina, by local contrast normalisation."""

import numpy as np
from numpy.typing import NDArray
from scipy.ndimage import uniform_filter

from quorum.core.arrays import Array

# Vessels have the highest contrast in green.
_GREEN = slice(1, 2)
# Three times the widest vessel.
_NEIGHBOURHOOD_PX = 49
# In grey levels. Anything below is noise, and isn't amplified.
_MIN_DEVIATION = 3.0
_MIDDLE_GREY = 128
_GREY_LEVELS_PER_DEVIATION = 40


def add_corrected_green(photograph: Array) -> Array:
    """Return a photograph (3, 1, y, x) with a fourth channel: green with corrected illumination."""
    return np.concatenate([photograph, correct_illumination(photograph[_GREEN])])


def correct_illumination(channel: Array) -> NDArray[np.uint8]:
    """Return a channel (1, 1, y, x) with uniform illumination, as grey levels around 128.

    The local mean is subtracted, and the rest is divided by the local standard deviation.
    """
    window = (1, 1, _NEIGHBOURHOOD_PX, _NEIGHBOURHOOD_PX)
    contrast = channel - uniform_filter(channel.astype(float), window)
    # In black regions, rounding can take a running sum slightly below 0.
    variance = uniform_filter(contrast**2, window).clip(0)
    deviation = np.sqrt(variance) + _MIN_DEVIATION
    grey_levels = _MIDDLE_GREY + _GREY_LEVELS_PER_DEVIATION * contrast / deviation
    return np.asarray(np.clip(grey_levels, 0, 255), np.uint8)
