"""The coordinates that ITK gives a user's file, in which `transform.h5` has to be.

They aren't always Quorum's. ITK takes a pixel size from the dpi, takes any unit for mm, and knows
nothing of a stated spacing or an EXIF orientation.
"""

from pathlib import Path
from typing import NamedTuple

import numpy as np
import SimpleITK as sitk

from quorum.core.arrays import FloatArray
from quorum.images.geometry import Geometry
from quorum.images.image_files import exif_orientation
from quorum.images.itk import import_itk
from quorum.images.suffixes import RASTER_SUFFIXES, TIFF_SUFFIXES

# For each EXIF orientation: whether ITK's rows are the upright image's columns, and whether its x
# and its y run backwards.
_AS_STORED = {
    2: (False, True, False),
    3: (False, True, True),
    4: (False, False, True),
    5: (True, False, False),
    6: (True, False, True),
    7: (True, True, True),
    8: (True, True, False),
}
# ITK flips a TIFF by its tag, but never transposes it.
_AS_FLIPPED_TIFF = {
    5: (True, False, False),
    6: (True, True, True),
    7: (True, False, False),
    8: (True, True, True),
}


class ItkFrame(NamedTuple):
    """Where ITK puts a file's voxels.

    Attributes:
        voxels_to_points: (4, 4), from a voxel's index (x, y, z) in Quorum's array to ITK's point.
        is_2d: Whether ITK opens the file with two axes.
    """

    voxels_to_points: FloatArray
    is_2d: bool

    def from_quorums(self, geometry: Geometry) -> FloatArray:
        """Return the matrix (4, 4) that takes a point of the image's geometry to ITK's."""
        matrix: FloatArray = self.voxels_to_points @ np.linalg.inv(_voxels_to_points(geometry))
        return matrix


def itk_frame(path: Path, geometry: Geometry, *, is_series: bool) -> ItkFrame:
    """Return ITK's frame of a file that Quorum has read with a geometry.

    A DICOM series is in LPS for both. So is a volume that ITK can't open, and a GIF is in pixels.
    """
    is_raster = path.name.lower().endswith(RASTER_SUFFIXES)
    reader = None if is_series else _read_header(path)
    if reader is None:
        matrix = np.eye(4) if is_raster else _voxels_to_points(geometry)
        return ItkFrame(matrix, is_raster and geometry.shape[0] == 1)
    num_axes = reader.GetDimension()
    axes = slice(min(num_axes, 3))
    steps = np.reshape(reader.GetDirection(), (num_axes, -1)) * reader.GetSpacing()
    matrix = np.eye(4)
    matrix[axes, axes] = steps[axes, axes]
    matrix[axes, 3] = reader.GetOrigin()[axes]
    if is_raster:
        matrix = matrix @ _upright_to_stored(path, reader.GetSize())
    return ItkFrame(matrix, num_axes == 2)


def _read_header(path: Path) -> sitk.ImageFileReader | None:
    reader: sitk.ImageFileReader = import_itk().ImageFileReader()
    reader.SetFileName(str(path))
    try:
        reader.ReadImageInformation()
    except RuntimeError:
        return None
    return reader


def _upright_to_stored(path: Path, size: tuple[int, ...]) -> FloatArray:
    """Return the matrix from a pixel's index (x, y, z) in the upright image to ITK's index."""
    layouts = _AS_FLIPPED_TIFF if path.name.lower().endswith(TIFF_SUFFIXES) else _AS_STORED
    is_transposed, *flips = layouts.get(exif_orientation(path) or 1, (False, False, False))
    matrix = np.eye(4)[[1, 0, 2, 3]] if is_transposed else np.eye(4)
    for axis in np.flatnonzero(flips):
        matrix[axis] *= -1
        matrix[axis, 3] = size[axis] - 1
    return matrix


def _voxels_to_points(geometry: Geometry) -> FloatArray:
    return np.vstack([geometry.affine, [0, 0, 0, 1]])
