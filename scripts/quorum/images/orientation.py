"""Reorient images so that a network sees every patient alike, however the axes are stored.

Axes are only swapped and reversed, never resampled. The choice depends on where they point in the
patient, and never on their order in the file.

Nearly isotropic volumes are reoriented to the patient's axes. Thick slices stay in their own
plane, so z runs across them. Within that plane, they are reoriented to a typical image of their
data set: oblique slices are often near 45 degrees, where the nearest of the patient's axes
jumps from case to case.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import permutations

import numpy as np
from numpy.typing import ArrayLike, NDArray

from quorum.core.arrays import FloatArray
from quorum.images.geometry import Geometry, flip_array
from quorum.images.legend import Plane
from quorum.images.mask import Mask

AXIAL: Plane = ((0, 0, 1), (0, 1, 0), (1, 0, 0))
STANDARD_PLANES: dict[str, Plane] = {
    "axial": AXIAL,
    "coronal": ((0, 1, 0), (0, 0, -1), (1, 0, 0)),
    "sagittal": ((-1, 0, 0), (0, 0, -1), (0, 1, 0)),
}
"""As radiologists view them, with the front or the head at the top."""

# ASSUME: slices are thick if they are this many times as thick as their pixels are wide (nnU-Net).
THICK_SLICES_RATIO = 3
# ASSUME: up to this ratio, a volume is nearly isotropic, and has no plane of its own (choice).
_MAX_ISOTROPIC_RATIO = 1.5
# ASSUME: the planes of one protocol are less than 60 degrees apart, and different views about 90.
# A further plane counts from two images on, if these are a tenth of all (choice).
_MAX_SAME_PLANE_DEG = 60
_MIN_PLANE_IMAGES = 2
_MIN_PLANE_SHARE = 0.1
_MAX_STANDARD_PLANE_DEG = 25
# A plane's vectors are rounded to this, so that one more image seldom changes the other samples.
_PLANE_STEP = 0.25
_MAX_COMPARED_IMAGES = 200
# A slight twist of the reference, so that a tie at 45 degrees is decided by the patient's axes.
_TIE_BREAKER = np.array([[2, 3, 5], [-7, 11, 13], [-17, -19, 23]]) * 1e-5


@dataclass(frozen=True)
class Orientation:
    """How to reorient an image's arrays.

    Attributes:
        order: The stored axis that becomes z, the one that becomes y, and the one that becomes x.
        flips: Whether each of the new axes is then reversed.
    """

    order: tuple[int, ...]
    flips: tuple[bool, ...]

    def apply[ScalarT: np.generic](self, array: NDArray[ScalarT]) -> NDArray[ScalarT]:
        """Return a reoriented view of an array (.., z, y, x)."""
        # Axes are counted from the end, because others, such as channels, may come first.
        moved = np.moveaxis(array, [axis - 3 for axis in self.order], [-3, -2, -1])
        return flip_array(moved, self.flips)

    def undo[ScalarT: np.generic](self, array: NDArray[ScalarT]) -> NDArray[ScalarT]:
        """Return a view of a reoriented array (.., z, y, x) with the stored axes."""
        unflipped = flip_array(array, self.flips)
        return np.moveaxis(unflipped, [-3, -2, -1], [axis - 3 for axis in self.order])

    def apply_to_mask(self, mask: Mask) -> Mask:
        """Return a reoriented mask."""
        shape = tuple(mask.shape[axis] for axis in self.order)
        sides = [mask.box[axis] for axis in self.order]
        box = tuple(
            slice(length - side.stop, length - side.start) if is_flipped else side
            for side, length, is_flipped in zip(sides, shape, self.flips, strict=True)
        )
        return Mask(shape, box, self.apply(mask.inside))

    def undo_mask(self, mask: Mask) -> Mask:
        """Return a reoriented mask with the stored axes."""
        axes = np.argsort(self.order).tolist()
        inverse = Orientation(tuple(axes), tuple(self.flips[axis] for axis in axes))
        return inverse.apply_to_mask(mask)

    def apply_to_geometry(self, geometry: Geometry) -> Geometry:
        """Return the geometry of the reoriented arrays. Every voxel keeps its LPS position."""
        return geometry.transposed(self.order).flipped(self.flips)

    def apply_to_boxes(self, boxes: ArrayLike, shape_vox: Sequence[int]) -> FloatArray:
        """Return reoriented boxes (n, 6), z0 y0 x0 z1 y1 x1, of an array of this stored size."""
        corners = np.reshape(boxes, (-1, 2, 3))[:, :, self.order]
        mirrored = np.take(shape_vox, self.order) - corners[:, ::-1]
        return np.where(self.flips, mirrored, corners).reshape(-1, 6)


def find_orientation(
    geometry: Geometry, planes: Sequence[Plane], grid_spacing_mm: Sequence[float] | None = None
) -> Orientation:
    """Return how to reorient an image for a data set, or for a model that was trained on it.

    An image keeps its own slices, with one exception. If the data set has a single plane and its
    grid has no thick slices, the network sees volumes, and every image is cut in that plane.

    Args:
        geometry: That of the image, as stored.
        planes: Those of the data set, from `find_planes`.
        grid_spacing_mm: The samples' spacing along z, y and x, if it has been chosen.
    """
    normal = slice_axis(geometry)
    is_single_slice = normal is not None and geometry.shape[normal] == 1
    if not planes:
        return upright_orientation(geometry) if is_single_slice else _nearest(geometry, AXIAL)
    sees_volumes = grid_spacing_mm is not None and not are_slices_thick(grid_spacing_mm)
    if normal is None or (sees_volumes and len(planes) == 1 and not is_single_slice):
        return _nearest(geometry, planes[0])
    return _nearest(geometry, _nearest_plane(geometry.vector(normal), planes), normal)


def upright_orientation(geometry: Geometry) -> Orientation:
    """Return how to show a lone image: as the nearest standard plane, z across its slices."""
    normal = slice_axis(geometry)
    if normal is None:
        return _nearest(geometry, AXIAL)
    plane = _nearest_plane(geometry.vector(normal), list(STANDARD_PLANES.values()))
    return _nearest(geometry, plane, normal)


def orientation_to(geometry: Geometry, parallel: Geometry) -> Orientation:
    """Return how to reorient an image so that its axes point where those of a parallel grid do."""
    return _nearest(geometry, _vectors(parallel))


def find_planes(geometries: Sequence[Geometry]) -> tuple[Plane, ...]:
    """Return the typical planes of a data set's slices; none if most images are nearly isotropic.

    The first is that of the image to which the others are closest. There are more if many images
    have their slices in other planes. The order of the images doesn't matter.
    """
    upright = [
        upright_orientation(geometry).apply_to_geometry(geometry)
        for geometry in geometries
        if slice_axis(geometry) is not None
    ]
    if not upright or 2 * len(upright) < len(geometries):
        return ()
    planes = [_typical_plane(upright)]
    remaining = upright
    while True:
        normal = planes[-1][0]
        remaining = [
            grid for grid in remaining if angle_deg(grid.vector(0), normal) > _MAX_SAME_PLANE_DEG
        ]
        if len(remaining) < max(_MIN_PLANE_IMAGES, _MIN_PLANE_SHARE * len(geometries)):
            return tuple(planes)
        planes.append(_typical_plane(remaining))


def slice_axis(geometry: Geometry) -> int | None:
    """Return the array axis that runs across an image's slices; None if it is nearly isotropic."""
    if geometry.shape.count(1) == 1:
        return geometry.shape.index(1)
    if 1 in geometry.shape:
        return None
    _, second_mm, coarsest_mm = sorted(geometry.spacing_mm)
    # Rounded, because some formats store a spacing with fewer digits.
    is_anisotropic = round(coarsest_mm / second_mm, 3) > _MAX_ISOTROPIC_RATIO
    return geometry.spacing_mm.index(coarsest_mm) if is_anisotropic else None


def are_slices_thick(spacing_mm: ArrayLike) -> bool:
    """Return whether a spacing (z, y, x) is so coarse along z that slices are best seen alone."""
    z_mm, *in_plane_mm = np.asarray(spacing_mm)
    return bool(z_mm >= THICK_SLICES_RATIO * max(in_plane_mm))


def plane_name(normal: ArrayLike) -> str:
    """Return `axial`, `coronal`, `sagittal` or `oblique` for the LPS vector across some slices."""
    for name, plane in STANDARD_PLANES.items():
        if angle_deg(normal, plane[0]) <= _MAX_STANDARD_PLANE_DEG:
            return name
    return "oblique"


def angle_deg(first: ArrayLike, second: ArrayLike) -> float:
    """Return the angle between the lines along two vectors, from 0 to 90 degrees."""
    # Each image needs a dozen angles, and NumPy's cross product takes 20 times as long.
    x1, y1, z1 = np.asarray(first, float).tolist()
    x2, y2, z2 = np.asarray(second, float).tolist()
    sine = math.hypot(y1 * z2 - z1 * y2, z1 * x2 - x1 * z2, x1 * y2 - y1 * x2)
    return math.degrees(math.atan2(sine, abs(x1 * x2 + y1 * y2 + z1 * z2)))


def _nearest(geometry: Geometry, plane: ArrayLike, normal: int | None = None) -> Orientation:
    """Return the orientation that is closest to a plane's axes; the axis `normal` becomes z."""
    # Row: the plane's axis; column: the array's.
    cosines = (np.array(plane) + _TIE_BREAKER) @ _vectors(geometry).T
    orders = [order for order in permutations(range(3)) if normal in (None, order[0])]
    order = max(orders, key=lambda order: np.abs(cosines[:, order]).trace())
    return Orientation(order, tuple(bool(cosine < 0) for cosine in cosines[:, order].diagonal()))


def _nearest_plane(normal: FloatArray, planes: Sequence[Plane]) -> Plane:
    return min(planes, key=lambda plane: angle_deg(normal, plane[0] + _TIE_BREAKER[0]))


def _typical_plane(upright: Sequence[Geometry]) -> Plane:
    """Return the rounded axes of the medoid of some images whose z runs across their slices."""
    frames = np.array(sorted(_vectors(geometry).round(3).tolist() for geometry in upright))
    frames = frames[:: 1 + len(frames) // _MAX_COMPARED_IMAGES]
    # (image, other image, axis, the other's axis)
    cosines = np.abs(np.einsum("aiv,bjv->abij", frames, frames))
    as_stored = cosines[..., 1, 1] + cosines[..., 2, 2]
    swapped = cosines[..., 1, 2] + cosines[..., 2, 1]
    closeness = cosines[..., 0, 0] * (1 + np.maximum(as_stored, swapped))
    medoid = frames[closeness.sum(axis=1).round(6).argmax()]
    # Adding 0 turns -0.0 into 0.0.
    z, y, x = (np.round(medoid / _PLANE_STEP) * _PLANE_STEP + 0).tolist()
    return tuple(z), tuple(y), tuple(x)


def _vectors(geometry: Geometry) -> FloatArray:
    """Return the unit vectors of the axes z, y and x as rows."""
    return geometry.direction.T[::-1]
