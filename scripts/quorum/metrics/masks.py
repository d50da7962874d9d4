"""Overlap, surface distances and volume errors of two masks on one grid.

Surface voxels are mask voxels with at least one of their 6 neighbours outside the mask, and
distances are measured between voxel centres, as in MONAI. Only the surface Dice has its own
surface: the elements of marching cubes, weighted by their area.
"""

import functools
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray
from quorum.metrics.overlap import dice
from quorum.metrics.scale import default_tolerance_mm, pixel_size_mm

if TYPE_CHECKING:
    from scipy.spatial import cKDTree

PERCENTILE = 95.0

# A distance of 1 mm is within 1 mm, despite rounding errors in its square root.
_ROUNDING_MM = 1e-6


class GridPoints:
    """Some of a grid's points, such as those of a surface.

    Args:
        is_point: Which of them: (z, y, x) or (y, x).
        spacing_mm: The grid's spacing along each axis.
        slice_z_mm: The z of each slice, if they are unevenly spaced.
    """

    def __init__(
        self, is_point: BoolArray, spacing_mm: FloatArray, slice_z_mm: FloatArray | None = None
    ) -> None:
        self._is_point = is_point.ravel()
        self._flat_indices = np.flatnonzero(self._is_point)
        indices = np.unravel_index(self._flat_indices, is_point.shape)
        self.positions_mm: FloatArray = np.transpose(indices) * spacing_mm
        self._min_step_mm = float(spacing_mm.min()) if slice_z_mm is None else 0.0
        if slice_z_mm is not None:
            self.positions_mm[:, 0] = slice_z_mm[indices[0]]

    def values_in(self, array: Array) -> Array:
        """Return each point's value in an array of the grid's shape: (points,)."""
        return array.take(self._flat_indices)

    def distances_mm(self, other: GridPoints, reach_mm: float = np.inf) -> FloatArray:
        """Return each point's distance to the nearest of other points on its grid: (points,).

        From `reach_mm` on, it is infinite.
        """
        # Similar surfaces share many points, and these need no search.
        is_apart = ~self.values_in(other._is_point)
        distances_mm = np.where(is_apart, np.inf, 0.0)
        # Nor do the others, if no neighbour on the grid is within reach.
        if reach_mm >= self._min_step_mm:
            apart_mm = self.positions_mm[is_apart]
            distances_mm[is_apart], _ = other._tree.query(apart_mm, distance_upper_bound=reach_mm)
        return distances_mm

    @functools.cached_property
    def _tree(self) -> cKDTree:
        from scipy.spatial import cKDTree

        # On a grid, a balanced tree takes longer to build and is no quicker to search.
        return cKDTree(self.positions_mm, balanced_tree=False)


class GridMask:
    """A mask on a grid. What the measures need of it is computed on first use.

    As in MONAI, it has a surface where the array ends.

    Args:
        mask: (z, y, x).
        spacing_mm: The voxels' spacing along z, y, x.
        coverage: Where the image has data, if it ends inside the array. Beyond that, a mask has
            neither voxels nor surface.
        slice_z_mm: The z of each slice, if they are unevenly spaced.
        is_2d: Whether it is from a 2D image, whose surface is its contour.
        slice_axis: The axis across the slices, in which the contours lie.
        drawn_slices: The indices along z of the slices that were acquired, if others repeat them.

    Raises:
        ValueError: If the mask isn't 3D, or the spacing isn't three positive numbers.
    """

    def __init__(
        self,
        mask: Array,
        spacing_mm: ArrayLike,
        *,
        coverage: BoolArray | None = None,
        slice_z_mm: FloatArray | None = None,
        is_2d: bool = False,
        slice_axis: int = 0,
        drawn_slices: IntArray | None = None,
    ) -> None:
        self.spacing_mm = np.array(spacing_mm, float)
        if mask.ndim != 3 or len(self.spacing_mm) != 3 or self.spacing_mm.min() <= 0:
            raise ValueError(
                "a 3D mask and three positive voxel sizes are needed, but the arguments are a mask "
                f"of the shape {mask.shape} with voxels of {self.spacing_mm} mm (z, y, x)"
            )
        self.mask: BoolArray = np.asarray(mask, bool) if coverage is None else mask & coverage
        self.coverage = coverage
        self.slice_z_mm = slice_z_mm
        self.is_2d = is_2d
        self.slice_axis = slice_axis
        self.drawn_slices = drawn_slices

    @functools.cached_property
    def num_voxels(self) -> int:
        """The mask's size."""
        return int(np.count_nonzero(self.mask))

    @property
    def volume_mm3(self) -> float:
        """The mask's volume."""
        return self.num_voxels * float(np.prod(self.spacing_mm))

    @functools.cached_property
    def center_mm(self) -> FloatArray:
        """The centre of mass along z, y, x, from the array's first voxel."""
        # The number of voxels in each slice, in each row, and in each column.
        profiles = [self.mask.sum(axis=other_axes) for other_axes in ((1, 2), (0, 2), (0, 1))]
        center_vox = [profile @ np.arange(len(profile)) / self.num_voxels for profile in profiles]
        center_mm: FloatArray = np.array(center_vox) * self.spacing_mm
        return center_mm

    @functools.cached_property
    def surface(self) -> BoolArray:
        """The surface voxels: (z, y, x)."""
        return self.contour if self.is_2d else self._border(axes=(0, 1, 2))

    @functools.cached_property
    def contour(self) -> BoolArray:
        """The voxels with one of the 4 neighbours in their slice outside the mask: (z, y, x)."""
        return self._border(axes=tuple(axis for axis in range(3) if axis != self.slice_axis))

    @functools.cached_property
    def surface_points(self) -> GridPoints:
        """The centres of the surface voxels."""
        return GridPoints(self.surface, self.spacing_mm, self.slice_z_mm)

    @property
    def surface_points_mm(self) -> FloatArray:
        """Their positions: (points, 3), along z, y, x."""
        return self.surface_points.positions_mm

    @functools.cached_property
    def surface_elements(self) -> _SurfaceElements:
        """The elements of its surface, or of its contour in 2D, at the corners between voxels."""
        flat_axes = (self.slice_axis,) if self.is_2d else ()
        spacing_mm = np.delete(self.spacing_mm, flat_axes)
        codes = _corner_codes(self.mask.squeeze(flat_axes), beyond=False)
        areas_by_code = _element_areas(tuple(spacing_mm))
        all_inside = len(areas_by_code) - 1
        is_surface = (codes > 0) & (codes < all_inside)
        if self.coverage is not None and not self.coverage.all():
            known_codes = _corner_codes(self.coverage.squeeze(flat_axes), beyond=True)
            is_surface &= known_codes == all_inside
        corners = GridPoints(is_surface, spacing_mm)
        return _SurfaceElements(corners, areas_by_code[corners.values_in(codes)])

    def _border(self, axes: tuple[int, ...]) -> BoolArray:
        """Return the voxels that have a neighbour outside the mask along one of some axes."""
        # What has no data counts as inside, so it makes no surface.
        is_solid = self.mask if self.coverage is None else self.mask | ~self.coverage
        interior = self.mask.copy()
        for axis in axes:
            lines, solid_lines = interior.swapaxes(axis, 0), is_solid.swapaxes(axis, 0)
            lines[1:] &= solid_lines[:-1]
            lines[:-1] &= solid_lines[1:]
            lines[0] = lines[-1] = False
        return self.mask & ~interior


class _SurfaceElements(NamedTuple):
    corners: GridPoints
    areas_mm2: FloatArray


@dataclass(frozen=True)
class MaskPair:
    """Two masks on one grid."""

    subject: GridMask
    reference: GridMask
    readers_distance_mm: float | None = None
    """The typical distance between two readers' surfaces, if known."""

    @property
    def swapped(self) -> MaskPair:
        """The same masks, with the subject as the reference."""
        return MaskPair(self.reference, self.subject, self.readers_distance_mm)

    @property
    def num_empty(self) -> int:
        """How many of the two masks are empty."""
        return [self.subject.num_voxels, self.reference.num_voxels].count(0)

    @property
    def has_surfaces(self) -> bool:
        """Whether both masks have a surface. One that fills the covered region has none."""
        return bool(len(self.subject.surface_points_mm) and len(self.reference.surface_points_mm))

    @functools.cached_property
    def distances_mm(self) -> tuple[FloatArray, FloatArray]:
        """Each surface voxel's distance to the other surface: from the subject, and back."""
        subject, reference = self.subject.surface_points, self.reference.surface_points
        return subject.distances_mm(reference), reference.distances_mm(subject)

    @property
    def pooled_distances_mm(self) -> FloatArray:
        """The `distances_mm` of both surfaces' voxels in one array: (voxels,)."""
        return np.concatenate(self.distances_mm)


def diagonal_mm(shape: ArrayLike, spacing_mm: ArrayLike) -> float:
    """Return the length of a grid's diagonal. An axis of one voxel, as z in 2D, doesn't count."""
    sides_mm = np.asarray(shape) * np.asarray(spacing_mm, float)
    return float(np.linalg.norm(sides_mm[np.array(shape) > 1]))


def surface_dice(pair: MaskPair, tolerance_mm: float) -> float:
    """Return the fraction of both surfaces' area that is within a distance of the other surface.

    If a mask has no surface, such as an empty one, it is 0; or nan if the masks are equal.

    Source: Nikolov 2021, doi 10.2196/26151. The tests compare it with the authors' package.
    """
    if not pair.has_surfaces:
        return np.nan if np.array_equal(pair.subject.mask, pair.reference.mask) else 0.0
    surfaces = (pair.subject.surface_elements, pair.reference.surface_elements)
    reach_mm = tolerance_mm + _ROUNDING_MM
    near_mm2 = 0.0
    for source, other in (surfaces, surfaces[::-1]):
        distances_mm = source.corners.distances_mm(other.corners, reach_mm)
        near_mm2 += float(source.areas_mm2[np.isfinite(distances_mm)].sum())
    total_mm2 = sum(surface.areas_mm2.sum() for surface in surfaces)
    return float(near_mm2 / total_mm2) if total_mm2 else np.nan


def added_path_length_mm(pair: MaskPair, tolerance_mm: float) -> float:
    """Return the length of contour that must be drawn to turn the subject into the reference.

    It counts the reference's contour pixels that are beyond the tolerance from the subject's
    contour in the same slice, each with the mean side of a pixel.

    Source: Vaassen 2020, doi 10.1016/j.phro.2019.12.001.
    """
    reach_mm = tolerance_mm + _ROUNDING_MM
    slice_axis = pair.reference.slice_axis
    pixel_mm = np.delete(pair.reference.spacing_mm, slice_axis)
    # With the slices farther apart than the tolerance, one search serves all of them.
    spacing_mm = np.insert(pixel_mm, slice_axis, reach_mm + 1)
    drawn_slices = pair.reference.drawn_slices
    drawn = slice(None) if drawn_slices is None else drawn_slices
    subject = GridPoints(pair.subject.contour[drawn], spacing_mm)
    reference = GridPoints(pair.reference.contour[drawn], spacing_mm)
    return float(np.isinf(reference.distances_mm(subject, reach_mm)).sum() * pixel_mm.mean())


def pair_dice(pair: MaskPair) -> float:
    """Return the Dice coefficient; nan if both masks are empty."""
    return dice(pair.subject.mask, pair.reference.mask, if_empty=np.nan)


def pair_iou(pair: MaskPair) -> float:
    """Return the intersection over union. At least one mask must have voxels."""
    intersection = int(np.count_nonzero(pair.subject.mask & pair.reference.mask))
    return intersection / (pair.subject.num_voxels + pair.reference.num_voxels - intersection)


def hd95_mm(pair: MaskPair) -> float:
    """Return the 95th percentile of the surface distances, in the direction where it is larger."""
    return max(float(np.percentile(distances, PERCENTILE)) for distances in pair.distances_mm)


def hd95_pooled_mm(pair: MaskPair) -> float:
    """Return the 95th percentile of both directions' surface distances together."""
    return float(np.percentile(pair.pooled_distances_mm, PERCENTILE))


def assd_mm(pair: MaskPair) -> float:
    """Return the average symmetric surface distance."""
    return float(pair.pooled_distances_mm.mean())


def surface_dice_1mm(pair: MaskPair) -> float:
    """Return the surface Dice at the `default_tolerance_mm` of the pair's grid."""
    return surface_dice(pair, default_tolerance_mm(pixel_size_mm(pair.reference.spacing_mm)))


def surface_dice_readers(pair: MaskPair) -> float:
    """Return the surface Dice at the readers' own distance; nan if that is unknown."""
    if pair.readers_distance_mm is None:
        return np.nan
    return surface_dice(pair, pair.readers_distance_mm)


def center_distance_mm(pair: MaskPair) -> float:
    """Return the distance between the centres of mass."""
    return float(np.linalg.norm(pair.subject.center_mm - pair.reference.center_mm))


def volume_error_mm3(pair: MaskPair) -> float:
    """Return the subject's volume minus the reference's."""
    return pair.subject.volume_mm3 - pair.reference.volume_mm3


def absolute_volume_error_mm3(pair: MaskPair) -> float:
    """Return the difference between the volumes, without its sign."""
    return abs(volume_error_mm3(pair))


def volume_error_share(pair: MaskPair) -> float:
    """Return the volume error over the reference's volume; nan for an empty reference."""
    if not pair.reference.num_voxels:
        return np.nan
    return volume_error_mm3(pair) / pair.reference.volume_mm3


def _corner_codes(mask: BoolArray, *, beyond: bool) -> Array:
    """Return for each corner between voxels which of the 8 around it (4 in 2D) are set, as bits."""
    codes = np.full(np.add(mask.shape, 2), beyond, np.uint8)
    codes[(slice(1, -1),) * mask.ndim] = mask
    for step, axis in enumerate(reversed(range(mask.ndim))):
        along = codes.swapaxes(axis, 0)
        # This shifts the bits. NumPy multiplies bytes faster than it shifts them.
        codes = (along[:-1] * 2 ** (2**step) | along[1:]).swapaxes(axis, 0)
    return codes


@functools.lru_cache(maxsize=16)
def _element_areas(spacing_mm: tuple[float, ...]) -> FloatArray:
    """Return the surface's area for each of the `_corner_codes`; in 2D, the contour's length."""
    from surface_distance import lookup_tables

    areas: FloatArray
    if len(spacing_mm) == 2:
        areas = lookup_tables.create_table_neighbour_code_to_contour_length(spacing_mm)
    else:
        areas = lookup_tables.create_table_neighbour_code_to_surface_area(spacing_mm)
    return areas
