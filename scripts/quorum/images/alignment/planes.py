"""Lay 2D images into the plane z = 0, where ITK can register them, and take the result back."""

from dataclasses import replace

import numpy as np

from quorum.core.arrays import FloatArray
from quorum.images.geometry import Geometry


def flattening(geometry: Geometry, like: Geometry) -> FloatArray:
    """Return the rigid matrix (4, 4) that lays a 2D image into the plane z = 0; for volumes, none.

    The axes of the image `like` would become x and y. This image is tilted as little as possible to
    be parallel to that, so parallel images keep their relative position within their planes.
    """
    matrix = np.eye(4)
    if geometry.shape[0] > 1:
        return matrix
    # The nearest orthogonal matrix to the projection of one image's axes on the other's.
    left, _, right = np.linalg.svd((like.direction.T @ geometry.direction)[:2, :2])
    in_plane = left @ right @ geometry.direction[:, :2].T
    normal = np.cross(*in_plane)
    matrix[:3, :3] = [*in_plane, normal]
    matrix[2, 3] = -normal @ geometry.index_to_lps((0, 0, 0))
    return matrix


def moved(geometry: Geometry, matrix: FloatArray) -> Geometry:
    """Return a geometry after a rigid motion, given as a matrix (4, 4)."""
    return replace(
        geometry,
        origin_lps_mm=matrix[:3] @ [*geometry.origin_lps_mm, 1],
        direction=matrix[:3, :3] @ geometry.direction,
    )
