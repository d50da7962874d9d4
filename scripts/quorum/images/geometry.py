"""Positions of voxels: conversion between index and LPS mm, spacing, direction, flips, boxes.

Array axes are (z, y, x) = (slice, row, column). An axis stores the centre and extent of each voxel
in mm, so unevenly spaced slices need no special treatment elsewhere. LPS coordinates are (x, y, z)
in mm, as in DICOM (x to the patient's left, y to the back, z to the head). As in ITK, the columns
of a direction are the unit vectors of the axes x, y, z.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from functools import reduce
from itertools import permutations
from typing import TYPE_CHECKING, TypeAlias

import numpy as np
from numpy.typing import ArrayLike, NDArray

from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray
from quorum.core.errors import InputError
from quorum.images.lengths import Steps

if TYPE_CHECKING:
    from quorum.images.nifti_forms import NiftiForms

Range: TypeAlias = tuple[int, int]
"""The indices start <= index < stop along one axis."""
Box: TypeAlias = Sequence[Range]
"""The ranges of z, y and x."""
Flips: TypeAlias = Sequence[bool]
"""Whether each of the axes z, y and x is reversed."""

# ASSUME: a step between slices is interpolated if it is at most 10 mm, or at most 1.5 times the
# median step. A longer one is a gap, where nothing is made up (choice: the thickest slices in use).
_MAX_INTERPOLATED_MM = 10.0
_MAX_INTERPOLATED_STEPS = 1.5
# ASSUME: a mask or a contour belongs to a slice that is within a tenth of the spacing (choice).
MAX_SLICE_OFFSET = 0.1
TOLERANCE_MM = 1e-6
"""Positions this close differ only by rounding."""

# ASSUME: slices within 0.15 steps of evenly spaced positions are evenly spaced (positions of
# slices 0.625 mm apart that are written with one decimal are up to 0.12 steps off).
_MAX_EVEN_DEVIATION = 0.15
# Rounded positions may lengthen a step by this much.
_WRITTEN_PRECISION_MM = 0.01
# Between unit vectors: 0.01 mm over 100 mm.
_MAX_DIRECTION_DEVIATION = 1e-4


@dataclass(frozen=True, eq=False)
class GridAxis:
    """The voxels of an array along one axis.

    Attributes:
        centers_mm: (n,), ascending, measured along the axis from the geometry's origin.
        lower_mm: (n,), where each voxel starts.
        upper_mm: (n,), where each voxel ends. The next one starts there, unless a gap follows.
        spacing_mm: The median distance between centres; for a single voxel, its extent.
        is_known: False if nothing states the spacing. Its lengths then count voxels, and not mm.
    """

    centers_mm: FloatArray
    lower_mm: FloatArray
    upper_mm: FloatArray
    spacing_mm: float
    is_known: bool = True

    @classmethod
    def regular(cls, length: int, spacing_mm: float | None, *, first_mm: float = 0.0) -> GridAxis:
        """Return `length` equally spaced voxels, the first one centred on `first_mm`.

        If the spacing is None, they are 1 apart, and the axis isn't `is_known`.

        Raises:
            InputError: If the spacing isn't positive.
        """
        if spacing_mm is None:
            return replace(cls.regular(length, 1.0, first_mm=first_mm), is_known=False)
        if not spacing_mm > 0:
            raise InputError(
                f"an image's voxel spacing is {spacing_mm} mm, which is impossible",
                "a spacing above 0 mm along every axis",
                "correct the voxel spacing in the image's header, or export the image again",
            )
        centers = first_mm + spacing_mm * np.arange(length)
        return cls(centers, centers - spacing_mm / 2, centers + spacing_mm / 2, float(spacing_mm))

    @classmethod
    def uneven(cls, centers_mm: ArrayLike, spacing_mm: float | None = None) -> GridAxis:
        """Return voxels with these centres; each extends half-way to its neighbours.

        At both ends, and into a gap, a voxel extends as far as on its other side.

        Args:
            centers_mm: (n,), ascending.
            spacing_mm: The median distance of the series, if these are only some of its slices.

        Raises:
            InputError: If the centres don't ascend, or there is no positive spacing.
        """
        centers = np.asarray(centers_mm, float)
        steps = np.diff(centers)
        if spacing_mm is None:
            spacing_mm = float(np.median(steps)) if len(steps) else float("nan")
        if not (steps > 0).all() or not spacing_mm > 0:
            raise InputError(
                "a series' slices have impossible positions: they start with "
                f"{centers[:5].tolist()} mm, with a spacing of {spacing_mm} mm",
                "ascending positions without duplicates, and a spacing above 0 mm",
                "remove duplicate slices from the series, or export it again with its original "
                "slice positions",
            )
        halves = np.where(are_gaps(steps, spacing_mm), np.nan, steps / 2)
        below = np.append(np.nan, halves)
        above = np.append(halves, np.nan)
        # The median stands in where neither side has a neighbour, and for rounded positions.
        outer = np.fmax(below, above)
        outer = np.where(np.isnan(outer) | _are_even(centers), spacing_mm / 2, outer)
        lower = centers - np.where(np.isnan(below), outer, below)
        upper = centers + np.where(np.isnan(above), outer, above)
        return cls(centers, lower, upper, float(spacing_mm))

    @property
    def known_spacing_mm(self) -> float | None:
        """The spacing, if it `is_known`."""
        return self.spacing_mm if self.is_known else None

    @property
    def is_even(self) -> bool:
        """Whether the voxels are evenly spaced, but for rounded positions."""
        return _are_even(self.centers_mm)

    @property
    def longest_step_mm(self) -> float:
        """The longest distance between neighbouring centres that is no gap."""
        return self.spacing_mm if self.is_even else 2 * float(max(self.upper_mm - self.centers_mm))

    @property
    def covered_mm(self) -> FloatArray:
        """The start and end of each stretch between gaps: (stretches, 2)."""
        is_gap = self.lower_mm[1:] - self.upper_mm[:-1] > TOLERANCE_MM
        starts_mm = self.lower_mm[np.append(True, is_gap)]
        return np.column_stack([starts_mm, self.upper_mm[np.append(is_gap, True)]])

    @property
    def extents_mm(self) -> FloatArray:
        """The length of each voxel, (n,)."""
        return self.upper_mm - self.lower_mm

    def __len__(self) -> int:
        return len(self.centers_mm)

    def part(self, start: int, stop: int) -> GridAxis:
        """Return the voxels start <= index < stop, at the same positions."""
        kept = slice(start, stop)
        centers, lower, upper = self.centers_mm[kept], self.lower_mm[kept], self.upper_mm[kept]
        return GridAxis(centers, lower, upper, self.spacing_mm, self.is_known)

    def continued(self, first: int, length: int) -> GridAxis:
        """Return a regular axis of `length` voxels that starts at this axis' index `first`.

        It has the same spacing, and may reach beyond either end: `first` can be negative.
        """
        first_mm = self.centers_mm[0] + first * self.spacing_mm
        return GridAxis.regular(int(length), self.known_spacing_mm, first_mm=float(first_mm))

    def flipped(self) -> GridAxis:
        """Return the voxels in reverse order, measured backwards from the last one's centre."""
        last_mm = self.centers_mm[-1]
        return GridAxis(
            centers_mm=last_mm - self.centers_mm[::-1],
            lower_mm=last_mm - self.upper_mm[::-1],
            upper_mm=last_mm - self.lower_mm[::-1],
            spacing_mm=self.spacing_mm,
            is_known=self.is_known,
        )

    def index_range(self, low_mm: float, high_mm: float) -> Range:
        """Return the range of the voxels whose centre is within [low_mm, high_mm]."""
        start = int(np.searchsorted(self.centers_mm, low_mm - TOLERANCE_MM, side="left"))
        stop = int(np.searchsorted(self.centers_mm, high_mm + TOLERANCE_MM, side="right"))
        return start, max(start, stop)

    def nearest(self, positions_mm: ArrayLike) -> IntArray:
        """Return the index of the voxel whose centre is nearest to each position."""
        return nearest_index(positions_mm, self.centers_mm)

    def contains(self, positions_mm: ArrayLike) -> BoolArray:
        """Return for each position whether it is within a voxel (excluding its upper end)."""
        positions = np.asarray(positions_mm, float)
        # Only the last voxel that starts at or before a position can hold it. Both of its ends are
        # lowered by the tolerance, so that a position on a border belongs to the voxel above.
        index = np.searchsorted(self.lower_mm, positions + TOLERANCE_MM, side="right") - 1
        index = np.clip(index, 0, len(self) - 1)
        is_above_start: BoolArray = positions >= self.lower_mm[index] - TOLERANCE_MM
        is_below_end: BoolArray = positions < self.upper_mm[index] - TOLERANCE_MM
        return is_above_start & is_below_end

    def index_to_mm(self, index: float) -> float:
        """Return the position of a fractional index; beyond the ends, it is extrapolated."""
        last = len(self) - 1
        inside = min(max(index, 0), last)
        position_mm = np.interp(inside, np.arange(last + 1), self.centers_mm)
        return float(position_mm + (index - inside) * self.spacing_mm)

    def mm_to_index(self, position_mm: float) -> float:
        """Return the fractional index of a position: the inverse of `index_to_mm`."""
        inside_mm = min(max(position_mm, self.centers_mm[0]), self.centers_mm[-1])
        index = np.interp(inside_mm, self.centers_mm, np.arange(len(self)))
        return float(index + (position_mm - inside_mm) / self.spacing_mm)


@dataclass(frozen=True, eq=False)
class Geometry:
    """Position, spacing and direction of an array in the patient.

    Attributes:
        axes: The array's axes z, y and x.
        origin_lps_mm: (3,), the point (x, y, z) from which the axes measure.
        direction: (3, 3); its columns are the unit vectors of the axes x, y and z.
        nifti: The header that it was read from, if that is NIfTI. Masks on this grid get the same.
            A geometry that is derived from this one has none.

    Example:
        >>> geometry = Geometry.regular((10, 512, 512), spacing_mm=(2.5, 0.5, 0.5))
        >>> geometry.index_to_lps((2, 0, 100)).tolist()
        [50.0, 0.0, 5.0]
    """

    axes: tuple[GridAxis, GridAxis, GridAxis]
    origin_lps_mm: FloatArray
    direction: FloatArray
    nifti: NiftiForms | None = field(default=None, init=False, repr=False)

    @classmethod
    def regular(
        cls,
        shape: Iterable[int],
        spacing_mm: Iterable[float | None],
        origin_lps_mm: ArrayLike = (0, 0, 0),
        direction: FloatArray | None = None,
    ) -> Geometry:
        """Return the geometry of a regular grid.

        Args:
            shape: The number of voxels along z, y and x.
            spacing_mm: Their distance along z, y and x; None where it is unknown.
            origin_lps_mm: The centre (x, y, z) of the first voxel.
            direction: The matrix (3, 3) of `Geometry.direction`. By default, the axes of LPS.
        """
        axes = _triple(
            GridAxis.regular(int(length), step_mm)
            for length, step_mm in zip(shape, spacing_mm, strict=True)
        )
        if direction is None:
            direction = np.eye(3)
        return cls(axes, np.asarray(origin_lps_mm, float), direction)

    @property
    def shape(self) -> tuple[int, int, int]:
        """The numbers of slices, rows and columns."""
        return _triple(len(axis) for axis in self.axes)

    @property
    def decimals(self) -> int:
        """How many decimals a length in mm needs on this grid: 2, and more under a microscope."""
        return max(2, 1 + round(-float(np.log10(min(self.spacing_mm)))))

    @property
    def spacing_mm(self) -> tuple[float, float, float]:
        """The median spacing along z, y and x."""
        return _triple(axis.spacing_mm for axis in self.axes)

    @property
    def known_spacing_mm(self) -> Steps:
        """The same, with None along the axes for which nothing states it."""
        return _triple(axis.known_spacing_mm for axis in self.axes)

    @property
    def has_spacing(self) -> bool:
        """Whether all of its lengths are known. A single slice needs no thickness."""
        z, y, x = self.axes
        return y.is_known and x.is_known and (z.is_known or len(z) == 1)

    @property
    def has_partial_spacing(self) -> bool:
        """Whether its lengths are in mm along some axes, and in voxels along others."""
        return any(self.known_spacing_mm) and not self.has_spacing

    @property
    def center_lps_mm(self) -> FloatArray:
        """The point (x, y, z) in the middle of the grid."""
        return self.index_to_lps((np.array(self.shape) - 1) / 2)

    @property
    def orientation(self) -> tuple[float, ...]:
        """DICOM's ImageOrientationPatient: the direction of a row, then that of a column."""
        return tuple(self.direction[:, :2].T.ravel().tolist())

    @property
    def affine(self) -> FloatArray:
        """The matrix (3, 4) from an index (x, y, z, 1) to LPS [mm], if the grid is regular."""
        steps_mm = self.direction * self.spacing_mm[::-1]
        return np.column_stack([steps_mm, self.index_to_lps((0, 0, 0))])

    @property
    def conflict(self) -> str | None:
        """How its file's header contradicts itself, if it does; see `NiftiForms.conflict`."""
        return self.nifti.conflict if self.nifti else None

    @property
    def is_in_doubt(self) -> bool:
        """Whether that `conflict` changes a result; see `NiftiForms.is_in_doubt`."""
        return self.nifti is not None and self.nifti.is_in_doubt

    def with_nifti(self, forms: NiftiForms | None) -> Geometry:
        """Return a copy with this `nifti`. It isn't an argument, so that `replace` drops it."""
        copy = replace(self)
        object.__setattr__(copy, "nifti", forms)
        return copy

    def with_stated_spacing(self, spacing_mm: Iterable[float] | None) -> Geometry:
        """Return it with a user's spacing (z, y, x) along the axes whose own is unknown."""
        if spacing_mm is None or self.has_spacing:
            return self
        pairs = zip(self.known_spacing_mm, spacing_mm, strict=True)
        steps_mm = [own or stated for own, stated in pairs]
        return Geometry.regular(self.shape, steps_mm).with_nifti(self.nifti)

    def vector(self, axis: int) -> FloatArray:
        """Return the unit vector of array axis 0 (z), 1 (y) or 2 (x), in LPS."""
        return self.direction[:, 2 - axis]

    def to_lps_mm(self, zyx_mm: ArrayLike) -> FloatArray:
        """Return the LPS point (x, y, z) of positions measured along the axes (z, y, x)."""
        xyz_mm: FloatArray = np.asarray(zyx_mm, float)[::-1]
        lps_mm: FloatArray = self.origin_lps_mm + self.direction @ xyz_mm
        return lps_mm

    def along_axes_mm(self, lps_mm: ArrayLike) -> FloatArray:
        """Return the positions along (z, y, x) of an LPS point: the inverse of `to_lps_mm`."""
        offset_mm: FloatArray = np.asarray(lps_mm, float) - self.origin_lps_mm
        zyx_mm: FloatArray = (self.direction.T @ offset_mm)[::-1]
        return zyx_mm

    def index_to_lps(self, index_zyx: Iterable[float]) -> FloatArray:
        """Return the LPS point of an index (may be fractional; extrapolated beyond the ends)."""
        pairs = zip(self.axes, index_zyx, strict=True)
        return self.to_lps_mm([axis.index_to_mm(index) for axis, index in pairs])

    def lps_to_index(self, lps_mm: ArrayLike) -> FloatArray:
        """Return the fractional index (z, y, x) of an LPS point: the inverse of `index_to_lps`."""
        pairs = zip(self.axes, self.along_axes_mm(lps_mm), strict=True)
        return np.array([axis.mm_to_index(position_mm) for axis, position_mm in pairs])

    def contains(self, lps_mm: ArrayLike) -> bool:
        """Return whether a point (x, y, z) lies within the outer faces of the grid."""
        pairs = zip(self.axes, self.along_axes_mm(lps_mm), strict=True)
        return all(axis.lower_mm[0] <= mm <= axis.upper_mm[-1] for axis, mm in pairs)

    def part(self, box: Box) -> Geometry:
        """Return the geometry of a box of the array, at the same position."""
        pairs = zip(self.axes, box, strict=True)
        axes = _triple(axis.part(start, stop) for axis, (start, stop) in pairs)
        return Geometry(axes, self.origin_lps_mm, self.direction)

    def continued(self, first: Iterable[int], shape: Iterable[int]) -> Geometry:
        """Return a box of this regular grid that may reach beyond its ends, unlike `part`.

        The box starts at the index `first` (z, y, x), which can be negative, and has `shape`.
        """
        parts = zip(self.axes, first, shape, strict=True)
        axes = _triple(axis.continued(start, length) for axis, start, length in parts)
        return Geometry(axes, self.origin_lps_mm, self.direction)

    def axial_order(self) -> tuple[int, ...]:
        """Return which array axes run closest to z, y and x of LPS: 0, 1, 2 for an axial scan."""
        # Row: the patient's axis; column: the array's. Both are reversed, from x, y, z to z, y, x.
        z, y, x = np.abs(self.direction[::-1, ::-1]).tolist()

        def closeness(order: tuple[int, ...]) -> float:
            # It is rounded, so that a tie at 45 degrees leaves the axes as they are.
            return round(float(z[order[0]] + y[order[1]] + x[order[2]]), 4)

        return max(permutations(range(3)), key=closeness)

    def canonical_flips(self) -> tuple[bool, bool, bool]:
        """Return which axes of an axial array to reverse, to run towards +z, +y, +x of LPS.

        Raises:
            InputError: If the array isn't axial.
        """
        if self.axial_order() != (0, 1, 2):
            directions = [np.round(self.vector(axis), 3).tolist() for axis in range(3)]
            raise InputError(
                "the image isn't axial: its slices, rows and columns follow the directions "
                f"{directions} in patient coordinates (LPS)",
                "an axial series",
                "use the axial series of the examination, or reformat this one to axial slices",
            )
        cosines_zyx = self.direction.diagonal()[::-1]
        return _triple(bool(cosine < 0) for cosine in cosines_zyx)

    def transposed(self, order: Sequence[int]) -> Geometry:
        """Return the geometry of the array whose axes z, y and x are these axes of this one."""
        direction = np.column_stack([self.vector(axis) for axis in reversed(order)])
        return Geometry(_triple(self.axes[axis] for axis in order), self.origin_lps_mm, direction)

    def flipped(self, flips: Flips) -> Geometry:
        """Return the geometry of the array with these axes reversed; see `flip_array`."""
        axes = list(self.axes)
        origin = self.origin_lps_mm
        direction = self.direction.copy()
        for axis, is_flipped in enumerate(flips):
            if is_flipped:
                # The origin moves to the last voxel, from which the flipped axis measures.
                origin = origin + self.vector(axis) * self.axes[axis].centers_mm[-1]
                direction[:, 2 - axis] *= -1  # its columns are x, y, z; the axes are z, y, x
                axes[axis] = self.axes[axis].flipped()
        return Geometry(_triple(axes), origin, direction)

    def canonical(self) -> Geometry:
        """Return the geometry with all axes towards +z, +y, +x."""
        return self.flipped(self.canonical_flips())

    def positions_of(self, grid: Geometry) -> tuple[FloatArray, FloatArray, FloatArray]:
        """Return the positions of a parallel grid's voxels along this geometry's axes z, y, x.

        Raises:
            InputError: If the grid isn't parallel.
        """
        deviation = np.abs(grid.direction - self.direction).max()
        if deviation > _MAX_DIRECTION_DEVIATION:
            raise InputError(
                "Geometry.positions_of was called with a grid of voxels that isn't parallel to the "
                f"series: their direction matrices differ by {deviation:.4f}",
                "a grid whose axes are parallel to those of the series",
                "in your Python code, build the grid with quorum.images.geometry.cube_geometry "
                "from the same series",
            )
        pairs = zip(grid.axes, self.along_axes_mm(grid.origin_lps_mm), strict=True)
        return _triple(axis.centers_mm + shift_mm for axis, shift_mm in pairs)


def are_gaps(steps_mm: FloatArray, median_mm: float) -> BoolArray:
    """Return which steps between slices are too long to interpolate, given the median step."""
    longest_mm = max(_MAX_INTERPOLATED_MM, _MAX_INTERPOLATED_STEPS * median_mm)
    return steps_mm > longest_mm + _WRITTEN_PRECISION_MM


def nearest_index(values: ArrayLike, ascending: ArrayLike) -> IntArray:
    """Return for each value the index of the nearest one in `ascending`; the lower on a tie."""
    values = np.asarray(values, float)
    ascending = np.asarray(ascending)
    last = len(ascending) - 1
    # Each value lies between the entries `left` and `right`. Beyond an end, these are the two
    # outermost ones; with a single entry, both are 0.
    right = np.clip(np.searchsorted(ascending, values), min(1, last), last)
    left = np.maximum(right - 1, 0)
    return np.where(values - ascending[left] <= ascending[right] - values, left, right)


def tight_box(*masks: Array, margin: int = 1) -> tuple[slice, ...]:
    """Return the bounding box of masks of one shape, with a margin, as one `slice` per axis.

    No start is below 0, but a stop may exceed the array's size. If all masks are empty, it is the
    box around the first voxel.
    """
    union = np.asarray(reduce(np.logical_or, masks), bool)
    box = []
    for axis in range(union.ndim):
        other_axes = tuple(other for other in range(union.ndim) if other != axis)
        filled = np.flatnonzero(union.any(axis=other_axes)).tolist() or [0]
        box.append(slice(max(filled[0] - margin, 0), filled[-1] + 1 + margin))
        # The other axes need only be searched between these ends.
        union = union[(slice(None),) * axis + (slice(filled[0], filled[-1] + 1),)]
    return tuple(box)


def joint_box(boxes: Iterable[tuple[slice, ...]]) -> tuple[slice, ...]:
    """Return the box around one or more boxes."""
    return tuple(
        slice(min(side.start for side in sides), max(side.stop for side in sides))
        for sides in zip(*boxes, strict=True)
    )


def ball_box(center_vox: FloatArray, radius_vox: float) -> FloatArray:
    """Return the box z0 y0 x0 z1 y1 x1 around a ball. The first voxel extends from 0 to 1."""
    return np.concatenate([center_vox - radius_vox, center_vox + radius_vox])


def equivalent_ball_box(share: Array, start_zyx: ArrayLike) -> FloatArray:
    """Return the box around the ball that has a body's volume and centre of mass.

    Args:
        share: The part of each voxel that the body fills, (z, y, x).
        start_zyx: Where that array begins in the scan.
    """
    # In a box's coordinates, the centre of voxel i is at i + 0.5.
    center_of_mass = np.tensordot(np.indices(share.shape), share, axes=3) / share.sum()
    center_vox = np.asarray(start_zyx) + center_of_mass + 0.5
    radius_vox = (3 * share.sum() / (4 * np.pi)) ** (1 / 3)
    return ball_box(center_vox, radius_vox)


def near_boxes(boxes: ArrayLike, shape_vox: Sequence[int], margin_vox: int) -> BoolArray:
    """Return the mask (z, y, x) of the voxels in or near any box; a box is z0 y0 x0 z1 y1 x1."""
    is_near = np.zeros(shape_vox, bool)
    for low, high in np.reshape(boxes, (-1, 2, 3)):
        starts = np.rint(low - margin_vox).astype(int).clip(min=0)
        stops = np.rint(high + margin_vox).astype(int).clip(min=0)
        is_near[tuple(map(slice, starts, stops))] = True
    return is_near


def flip_array[ScalarT: np.generic](array: NDArray[ScalarT], flips: Flips) -> NDArray[ScalarT]:
    """Return a view of an array (.., z, y, x) with these axes reversed."""
    axes = tuple(axis for axis, is_flipped in enumerate(flips, start=-len(flips)) if is_flipped)
    return np.flip(array, axes)


def cube_geometry(
    series: Geometry, center_lps_mm: ArrayLike, *, shape: Sequence[int], spacing_mm: float
) -> Geometry:
    """Return the grid of a cube centred on a point, parallel to a series.

    Its axes point towards +z, +y and +x, even where those of the series point backwards.

    Args:
        series: The grid whose axes the cube follows.
        center_lps_mm: The cube's centre, (x, y, z).
        shape: Its number of voxels, (z, y, x).
        spacing_mm: The side of its isotropic voxels.
    """
    direction = series.canonical().direction
    half_extent_xyz_mm = np.array([(length - 1) * spacing_mm / 2 for length in reversed(shape)])
    origin = np.asarray(center_lps_mm, float) - direction @ half_extent_xyz_mm
    return Geometry.regular(shape, (spacing_mm,) * 3, origin, direction)


def whole_geometry(
    series: Geometry, spacing_mm: float, min_shape: Sequence[int] = (1, 1, 1)
) -> Geometry:
    """Return a grid of isotropic voxels that covers a whole series, centred on it.

    It runs along the series' axes, towards +z, +y and +x, and has at least `min_shape` (z, y, x).
    """
    series = series.canonical()
    ends_mm = [(axis.lower_mm[0], axis.upper_mm[-1]) for axis in series.axes]
    center = series.to_lps_mm([(low + high) / 2 for low, high in ends_mm])
    needed_shape = [int(np.ceil((high - low) / spacing_mm)) for low, high in ends_mm]
    shape = np.maximum(needed_shape, min_shape).tolist()
    return cube_geometry(series, center, shape=shape, spacing_mm=spacing_mm)


def require_geometry(array: Array, geometry: object) -> None:
    """Raise an InputError unless `geometry` is a Geometry of the array's shape."""
    if not isinstance(geometry, Geometry) or geometry.shape != np.shape(array):
        actual = getattr(geometry, "shape", geometry)
        raise InputError(
            f"a Python function of Quorum was given an array of shape {np.shape(array)} that "
            f"doesn't match its geometry (voxel grid), which is {actual}",
            "a quorum.images.geometry.Geometry of the array's shape",
            "pass the Geometry that was returned together with the array when you read the image",
        )


def _are_even(centers_mm: FloatArray) -> bool:
    even_mm, step_mm = np.linspace(centers_mm[0], centers_mm[-1], len(centers_mm), retstep=True)
    return not (np.abs(centers_mm - even_mm) > _MAX_EVEN_DEVIATION * step_mm).any()


def _triple[ItemT](items: Iterable[ItemT]) -> tuple[ItemT, ItemT, ItemT]:
    """Return exactly three items as a tuple whose length mypy knows."""
    z, y, x = items
    return z, y, x
