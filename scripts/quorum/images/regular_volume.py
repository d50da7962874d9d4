"""Turn parallel slices of any orientation, tilt and spacing into a regular, axial volume.

Voxels are interpolated only where there is no other way: between unevenly spaced slices, and within
those of a tilted gantry.
"""

from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from quorum.core.arrays import FloatArray
from quorum.images.dicom.pixels import shift_slice
from quorum.images.even_slices import describe_steps, even_slices
from quorum.images.geometry import Geometry, GridAxis, flip_array
from quorum.images.limits import BadFile, check_size
from quorum.images.padding import OUTSIDE_HU
from quorum.images.whole_series import axial_array, axial_geometry

MIN_SHIFT_PX = 0.5
"""Slices that all lie closer than this above each other aren't shifted."""


@dataclass(frozen=True, eq=False)
class SliceStack:
    """Parallel slices, as a file or a series stores them.

    Attributes:
        hu: (slices, rows, columns). Padding is `OUTSIDE_HU`.
        corners_lps_mm: (slices, 3), the centre of each slice's first pixel, in their order in
            space.
        right: (3,), the LPS unit vector along a row.
        down: (3,), that along a column.
        pixel_spacing_mm: Between rows, then between columns.
        repairs: What was done to the slices, a phrase each.
    """

    hu: NDArray[np.int16]
    corners_lps_mm: FloatArray
    right: FloatArray
    down: FloatArray
    pixel_spacing_mm: tuple[float, float]
    repairs: tuple[str, ...] = ()

    @property
    def normal(self) -> FloatArray:
        """The LPS unit vector (3,) across the slices, from the first towards the last."""
        normal: FloatArray = np.cross(self.right, self.down)
        first_to_last_mm = self.corners_lps_mm[-1] - self.corners_lps_mm[0]
        return normal if normal @ first_to_last_mm > 0 else -normal

    @property
    def positions_mm(self) -> FloatArray:
        """How far each slice is from the first, along the normal: (slices,)."""
        offsets_mm: FloatArray = self.corners_lps_mm - self.corners_lps_mm[0]
        along_normal_mm: FloatArray = offsets_mm @ self.normal
        return along_normal_mm


@dataclass(frozen=True, eq=False)
class RegularVolume:
    """A CT on a regular grid.

    Attributes:
        hu: (z, y, x), with the lowest slice first. Padding is `OUTSIDE_HU`.
        geometry: Its axes run closest to z, y and x of LPS; y and x may point backwards.
        stored_geometry: The same grid, with its axes in the order and direction of the slices.
        repairs: What was done to the slices, a phrase each.
    """

    hu: NDArray[np.int16]
    geometry: Geometry
    stored_geometry: Geometry
    repairs: tuple[str, ...]


def regular_volume(stack: SliceStack) -> RegularVolume:
    """Return at least two slices as an axial volume.

    Raises:
        BadFile: If their positions are so far apart that the volume would be too large.
    """
    stack = _evenly_spaced(_upright(stack))
    slice_spacing_mm = round(stack.positions_mm[-1] / (len(stack.hu) - 1), 6)
    stored = Geometry.regular(
        stack.hu.shape,
        spacing_mm=(slice_spacing_mm, *stack.pixel_spacing_mm),
        origin_lps_mm=stack.corners_lps_mm[0],
        direction=np.column_stack([stack.right, stack.down, stack.normal]),
    )
    axial = axial_geometry(stored)
    is_top_down, _, _ = axial.canonical_flips()
    flips = (is_top_down, False, False)
    hu = flip_array(axial_array(stack.hu, stored), flips)
    return RegularVolume(np.ascontiguousarray(hu), axial.flipped(flips), stored, stack.repairs)


def _upright(stack: SliceStack) -> SliceStack:
    """Undo a gantry tilt: shift each slice within its plane, so that all lie above each other.

    The slices are enlarged to hold all shifted pixels. A stack without a tilt is returned as it is.
    """
    in_plane = np.stack([stack.down, stack.right])
    offsets_mm = stack.corners_lps_mm - stack.corners_lps_mm[0]
    # (slices, 2): rows and columns.
    shifts_px = np.round(offsets_mm @ in_plane.T / stack.pixel_spacing_mm, 3)
    if np.abs(shifts_px).max() < MIN_SHIFT_PX:
        return stack

    # The enlarged slices start at `first_px`, counted from the first slice's corner. In another
    # slice's own pixels, that is `first_px` minus its shift.
    first_px = np.floor(shifts_px.min(axis=0))
    extra_px = np.ceil(shifts_px.max(axis=0)) - first_px
    shape = [int(length) for length in stack.hu.shape[1:] + extra_px]
    check_size([len(stack.hu), *shape])
    upright_hu = np.empty((len(stack.hu), *shape), np.int16)
    for index, hu in enumerate(stack.hu):
        shifted, is_outside = shift_slice(hu, hu == OUTSIDE_HU, first_px - shifts_px[index], shape)
        upright_hu[index] = np.where(is_outside, OUTSIDE_HU, np.rint(shifted))

    first_corner_mm = stack.corners_lps_mm[0] + (first_px * stack.pixel_spacing_mm) @ in_plane
    return replace(
        stack,
        hu=upright_hu,
        corners_lps_mm=first_corner_mm + np.outer(stack.positions_mm, stack.normal),
        repairs=(*stack.repairs, "its slices are tilted or displaced, and were shifted upright"),
    )


def _evenly_spaced(stack: SliceStack) -> SliceStack:
    """Return a stack with evenly spaced slices, interpolated linearly; gaps are padding."""
    if not (np.diff(stack.positions_mm) > 0).all():
        raise BadFile("no spacing", "its slices have the same position")
    stored = GridAxis.uneven(stack.positions_mm)
    if stored.is_even:
        return stack

    slices = even_slices(stored)
    check_size([len(slices.axis), *stack.hu.shape[1:]])
    even_hu = slices.interpolate(stack.hu, stack.hu == OUTSIDE_HU)
    even_hu[~slices.is_covered] = OUTSIDE_HU

    repairs = list(stack.repairs)
    if uneven_steps := describe_steps(stored):
        repairs.append(f"{uneven_steps}: small nodules between them can be missed")
    if missing_mm := (stored.covered_mm[1:, 0] - stored.covered_mm[:-1, 1]).sum():
        repairs.append(f"{missing_mm:.0f} mm are missing, and weren't searched")
    return replace(
        stack,
        hu=even_hu,
        corners_lps_mm=stack.corners_lps_mm[0] + np.outer(slices.axis.centers_mm, stack.normal),
        repairs=tuple(repairs),
    )
