"""Linear transforms as matrices (4, 4), which take a point in LPS [mm] to another."""

import itertools
import math

import numpy as np
import scipy  # Loads its parts on first use.
import SimpleITK as sitk
from numpy.typing import ArrayLike

from quorum.core.arrays import FloatArray
from quorum.images.alignment.volumes import Volume
from quorum.images.geometry import Geometry


def affine_matrix(linear_part: ArrayLike, shift_mm: ArrayLike) -> FloatArray:
    """Return the matrix that multiplies a point by a matrix (3, 3), and then shifts it."""
    return np.vstack([np.column_stack([linear_part, shift_mm]), [0, 0, 0, 1]])


def about_center(linear_part: ArrayLike, grid: Geometry) -> FloatArray:
    """Return the matrix that applies a matrix (3, 3), but keeps a grid's centre in place."""
    center_mm = grid.center_lps_mm
    return affine_matrix(linear_part, center_mm - np.asarray(linear_part) @ center_mm)


def turn(angle: float, grid: Geometry) -> FloatArray:
    """Return the rotation by an angle [rad] about the z axis through a grid's centre."""
    return about_center(scipy.spatial.transform.Rotation.from_euler("z", angle).as_matrix(), grid)


def zoom_of(matrix: FloatArray, grid: Geometry) -> float:
    """Return the factor by which a matrix enlarges a 2D image in z = 0. For a volume, it is 1."""
    return math.sqrt(abs(np.linalg.det(matrix[:2, :2]))) if grid.shape[0] == 1 else 1.0


def without_zoom(moving: Volume, matrix: FloatArray) -> tuple[Volume, FloatArray]:
    """Return a moving image in the fixed one's unit of length, and the matrix that leads to it."""
    zoom = zoom_of(matrix, moving.geometry)
    return moving.enlarged(1 / zoom), np.diag([1 / zoom, 1 / zoom, 1, 1]) @ matrix


def corner_distance_mm(first: FloatArray, second: FloatArray, grid: Geometry) -> float:
    """Return how far apart two matrices take a grid's corners, on average."""
    indices = itertools.product(*((0, length - 1) for length in grid.shape))
    corners_mm = np.array([[*grid.index_to_lps(index), 1] for index in indices])
    return float(np.linalg.norm(corners_mm @ (first - second).T, axis=1).mean())


def as_transform(matrix: FloatArray) -> sitk.Transform:
    """Return a matrix as a transform of ITK."""
    return sitk.AffineTransform(matrix[:3, :3].ravel().tolist(), matrix[:3, 3].tolist())
