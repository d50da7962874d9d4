"""Bring an image onto another's grid."""

import numpy as np
import SimpleITK as sitk

from quorum.core.arrays import Array
from quorum.images.alignment.backgrounds import background_values
from quorum.images.alignment.volumes import Volume, resample
from quorum.images.geometry import Geometry
from quorum.images.image_files import as_itk


def warp(values: Array, geometry: Geometry, grid: Geometry, transform: sitk.Transform) -> Array:
    """Return an image (channel, z, y, x) on a grid after a transform, with the same type of values.

    It is interpolated linearly. Where it doesn't reach, it has its own background.
    """
    warped = np.empty((len(values), *grid.shape), values.dtype)
    for number, background in enumerate(background_values(values, geometry)):
        channel = as_itk(*Volume(values[number], geometry).averaged_for(grid))
        moved = resample(channel, grid, transform, sitk.sitkLinear, float(background))
        moved[np.isnan(moved)] = background
        warped[number] = moved if values.dtype.kind == "f" else np.rint(moved)
    return warped
