"""Compare the directions of two images' edges, which are the same in any modality.

Source: normalised gradient fields, Haber and Modersitzki 2006 (doi 10.1007/11866763_89). A faint
edge counts nearly as much as a strong one, so an outline can't outweigh what lies inside it.
"""

import itertools
import math

import numpy as np
import scipy  # Loads its parts on first use.

from quorum.core.arrays import FloatArray

MIN_LENGTH_VOX = 3
"""A shorter axis has no slope."""

_SIGMA_VOX = 0.8
_FAINT_SHARE = 0.3
"""An edge with this share of the mean slope counts half."""
_MIN_SLOPE = 1e-4


def edge_directions(values: FloatArray) -> FloatArray:
    """Return an image's (z, y, x) edges as vectors (component, z, y, x); 0 where it is unknown.

    The product of two such vectors is positive if the edges are parallel, whichever side is the
    brighter, and negative if they cross.
    """
    axes = [axis for axis, length in enumerate(values.shape) if length >= MIN_LENGTH_VOX]
    smooth = _blurred(values, _SIGMA_VOX, axes)
    slopes = np.array([np.gradient(smooth, axis=axis) for axis in axes])
    squares = (slopes**2).sum(axis=0)
    is_known = ~np.isnan(squares)
    mean_slope = np.sqrt(squares[is_known]).sum() / max(is_known.sum(), 1)
    slopes /= np.sqrt(squares + max(_FAINT_SHARE * mean_slope, _MIN_SLOPE) ** 2)
    # The outer product of a slope with itself, less its trace.
    along = slopes**2 - (slopes**2).mean(axis=0)
    across = [math.sqrt(2) * first * second for first, second in itertools.combinations(slopes, 2)]
    vectors = np.array([*along, *across], np.float32)
    return np.nan_to_num(vectors)


def _blurred(values: FloatArray, sigma_vox: float, axes: list[int]) -> FloatArray:
    """Return the local mean of the known values. The unknown ones stay so."""
    is_known = ~np.isnan(values)
    sums, weights = (
        scipy.ndimage.gaussian_filter(each, sigma_vox, axes=axes, truncate=2.5)
        for each in (np.nan_to_num(values), is_known.astype(np.float32))
    )
    means: FloatArray = np.divide(sums, weights, out=np.full_like(sums, np.nan), where=is_known)
    return means
