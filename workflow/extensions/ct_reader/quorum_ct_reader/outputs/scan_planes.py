"""Planes through a scan, for pictures."""

from dataclasses import replace

from quorum.core.arrays import Array
from quorum.images.geometry import Geometry, GridAxis
from quorum.images.orientation import slice_axis
from quorum.images.padding import OUTSIDE_HU
from quorum.images.resampling import resample_image
from quorum.images.scans import Scan, read_cube
from quorum.images.shareable import shareable
from quorum.pages.pixels import ShareablePixels


def read_plane(scan: Scan, grid: Geometry) -> ShareablePixels:
    """Return a CT (1, z, y, x) [HU] on a `cube_geometry` that is one voxel thick.

    Where the scan has no data, it has `OUTSIDE_HU`.
    """
    whole = _whole_plane(scan.geometry.canonical(), grid)
    image_hu, coverage = read_cube(scan, whole)

    def resample(covered_hu: Array) -> Array:
        shown_hu, shown_coverage = resample_image(covered_hu[0], coverage == 0, whole, grid)
        shown_hu[shown_coverage == 0] = OUTSIDE_HU
        return shown_hu[None]

    # Only a stored slice can have text. In the other planes, vertebrae may pass for letters.
    stored = scan.stored_geometry or scan.geometry
    across_slices = stored.vector(slice_axis(stored) or 0)
    cosines = [abs(whole.vector(axis) @ across_slices) for axis in range(3)]
    is_stored = cosines.index(max(cosines)) == grid.shape.index(1)
    return shareable(image_hu[None], may_have_text=is_stored).map(resample)


def _whole_plane(geometry: Geometry, grid: Geometry) -> Geometry:
    """Return the plane in which a grid lies, with the extent and the voxels of a scan."""
    normal = grid.shape.index(1)
    (position_mm,) = geometry.positions_of(grid)[normal]
    thin = GridAxis.regular(1, grid.spacing_mm[normal], first_mm=position_mm)
    z, y, x = (thin if number == normal else axis for number, axis in enumerate(geometry.axes))
    return replace(geometry, axes=(z, y, x))
