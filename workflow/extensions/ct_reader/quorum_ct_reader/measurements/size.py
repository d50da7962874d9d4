"""The size and density of a segmented nodule."""

import math
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from quorum.chest.nodule_masks import MIN_DIAMETER_MM
from quorum.core.arrays import Array, BoolArray
from quorum.images.geometry import Geometry
from quorum.images.points import Point, rounded_point
from quorum.images.scans import Scan
from quorum_ct_reader.masks.segmenter import NoduleMask
from quorum_ct_reader.measurements.calipers import PLANES, Plane, place_calipers

# ASSUME: the solid part of a nodule is above -300 HU (Scholten 2015, 10.1007/s00330-014-3427-z).
_SOLID_HU = -300
# ASSUME: guidelines measure in the plane where a nodule is largest, but thick slices stretch it
# along z. In LIDC-IDRI's masks, the other planes add 0.7 mm with slices up to 2 mm apart, and
# 1.5 mm with 2.5 mm. So beyond 2 mm, only the axial plane is measured.
_MAX_MULTIPLANAR_SLICES_MM = 2.0


@dataclass(frozen=True)
class NoduleMeasurements:
    """A nodule's location, size and density: columns of the table `scan_findings`."""

    center_lps_mm: Point
    """Its centroid."""
    diameter_mm: float
    """The mean of the long and the short axis."""
    long_axis_mm: float
    """By calipers, in the section where the nodule is largest."""
    short_axis_mm: float
    """At right angles to it, in the same section."""
    plane: Plane
    """That of the section."""
    axial_long_axis_mm: float
    """The largest transverse diameter, which the Brock model takes."""
    volume_mm3: float
    mean_hu: float
    solid_diameter_mm: float
    """The diameter of its largest part above `_SOLID_HU`; 0 if it has none."""
    solid_long_axis_mm: float
    """The longest axis of such a part, which the Fleischner Society takes."""
    tight_long_axis_mm: float
    """Of the tight mask, in the axial plane."""
    tight_volume_mm3: float
    """Of the tight mask. Growth is measured by it."""


@dataclass(frozen=True, eq=False)
class MeasuredNodule(NoduleMask):
    """A segmented nodule with its size and density."""

    measurements: NoduleMeasurements

    @property
    def is_whole_nodule(self) -> bool:
        """Whether it is complete, and large enough to be called a nodule."""
        return not self.is_truncated and self.measurements.diameter_mm >= MIN_DIAMETER_MM


def measured(nodule: NoduleMask, scan: Scan) -> MeasuredNodule:
    """Return a nodule of a scan with its measurements."""
    slice_spacing_mm = scan.geometry.spacing_mm[0]
    measurements = measure_nodule(
        nodule.mask, nodule.tight, nodule.image_hu, nodule.geometry, slice_spacing_mm
    )
    return MeasuredNodule(**vars(nodule), measurements=measurements)


def measure_nodule(
    mask: BoolArray, tight: BoolArray, image_hu: Array, geometry: Geometry, slice_spacing_mm: float
) -> NoduleMeasurements:
    """Measure a nodule. Lengths are rounded to 0.1 mm, as Lung-RADS reports them.

    Args:
        mask: The nodule: (z, y, x), not empty.
        tight: Its tight mask, of the same shape.
        image_hu: The image, of the same shape.
        geometry: Their regular grid.
        slice_spacing_mm: That of the scan, before it was resampled to this grid.
    """
    is_multiplanar = round(slice_spacing_mm, 1) <= _MAX_MULTIPLANAR_SLICES_MM
    planes = PLANES if is_multiplanar else PLANES[:1]
    whole = {plane: _measure_axes(mask, geometry, plane) for plane in planes}
    solid = [_measure_axes(mask & (image_hu > _SOLID_HU), geometry, plane) for plane in planes]
    largest_plane = max(planes, key=lambda plane: whole[plane].mean_mm)
    voxel_mm3 = np.prod(geometry.spacing_mm)
    return NoduleMeasurements(
        center_lps_mm=rounded_point(geometry.index_to_lps(np.argwhere(mask).mean(0))),
        diameter_mm=whole[largest_plane].mean_mm,
        long_axis_mm=whole[largest_plane].long_mm,
        short_axis_mm=whole[largest_plane].short_mm,
        plane=largest_plane,
        axial_long_axis_mm=whole["axial"].long_mm,
        volume_mm3=float(mask.sum() * voxel_mm3),
        mean_hu=float(image_hu[mask].mean()),
        solid_diameter_mm=max(axes.mean_mm for axes in solid),
        solid_long_axis_mm=max(axes.long_mm for axes in solid),
        tight_long_axis_mm=_measure_axes(tight, geometry, "axial").long_mm,
        tight_volume_mm3=float(tight.sum() * voxel_mm3),
    )


class _Axes(NamedTuple):
    long_mm: float
    short_mm: float

    @property
    def mean_mm(self) -> float:
        return _to_tenths((self.long_mm + self.short_mm) / 2)


def _measure_axes(mask: BoolArray, geometry: Geometry, plane: Plane) -> _Axes:
    calipers = place_calipers(mask, geometry.spacing_mm, plane)
    return _Axes(_to_tenths(calipers.long.length_mm), _to_tenths(calipers.short.length_mm))


def _to_tenths(length_mm: float) -> float:
    """Round half up: axes of 5.9 and 6.0 mm have a mean of 6.0, whatever their binary digits."""
    return math.floor(round(10 * length_mm, 3) + 0.5) / 10
