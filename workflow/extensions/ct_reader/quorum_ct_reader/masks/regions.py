"""The regions of a scan that a network is applied to: around a point, in a box, or everywhere.

A region is a grid with the model's spacing, parallel to the series, with axes towards +z, +y, +x.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import TypeAlias

import numpy as np
from numpy.typing import ArrayLike

from quorum.core.arrays import Array, FloatArray
from quorum.core.errors import InputError
from quorum.images.geometry import Geometry, cube_geometry, whole_geometry
from quorum.images.points import Point, rounded_point
from quorum.images.scans import Scan
from quorum.inference.point_segmenting import crop_at
from quorum_ct_reader.candidates.masses import Mass
from quorum_ct_reader.candidates.nodules import NoduleCandidate
from quorum_ct_reader.models.metadata import Metadata

Corners: TypeAlias = tuple[float, float, float, float, float, float]
"""A box: x0, y0, z0 and x1, y1, z1 in LPS [mm]."""


@dataclass(frozen=True)
class ScanRegion:
    """A part of a scan, on a model's grid."""

    name: str
    """Such as `point1`. Its files are named after it."""
    geometry: Geometry
    point_zyx_vox: Array | None = None
    """The click, or the centre of a box: (3,). None for a whole scan."""
    inside: tuple[slice, ...] | None = None
    """The part of the grid that a user's box covers."""
    probability: float | None = None
    """The detector's probability, if the click is its candidate."""
    mass: Mass | None = None
    """The mass whose centre the click is, if any."""

    @property
    def click_lps_mm(self) -> Point | None:
        """The click; None for boxes and whole scans."""
        if self.point_zyx_vox is None or self.inside is not None:  # a whole scan, or a box
            return None
        return rounded_point(self.geometry.index_to_lps(self.point_zyx_vox))


def requested_regions(
    scan: Scan,
    model: Metadata,
    points: Sequence[Point],
    boxes: Sequence[Corners],
    whole_scan: bool,
) -> list[ScanRegion]:
    """Return the regions that the user asked for: around points, in boxes, and the whole scan."""
    regions = []
    for number, point in enumerate(points, start=1):
        regions.append(point_region(scan, point, model, name=f"point{number}"))
    for number, box in enumerate(boxes, start=1):
        regions.append(box_region(scan, box, model, name=f"box{number}"))
    if whole_scan:
        grid = whole_geometry(scan.geometry, model.spacing_mm, min_shape=model.crop_vox)
        regions.append(ScanRegion("scan", grid))
    return regions


def candidate_regions(
    scan: Scan, model: Metadata, masses: Sequence[Mass], candidates: Sequence[NoduleCandidate]
) -> list[ScanRegion]:
    """Return the crops around each mass, in which it may get a finer mask, and each candidate."""
    regions = []
    for number, mass in enumerate(masses, start=1):
        region = point_region(scan, mass.center_lps_mm, model, name=f"mass{number}")
        mean_probability = float(mass.probability[mass.mask].mean())
        regions.append(replace(region, probability=mean_probability, mass=mass))
    for number, candidate in enumerate(candidates, start=1):
        region = point_region(scan, candidate.center_lps_mm, model, name=f"candidate{number}")
        regions.append(replace(region, probability=candidate.probability))
    return regions


def point_region(
    scan: Scan,
    point_lps_mm: ArrayLike,
    model: Metadata,
    *,
    name: str,
    enlargement: float = 1,
) -> ScanRegion:
    """Return the crop around a point.

    Args:
        scan: The scan.
        point_lps_mm: The click.
        model: It decides the crop's size and spacing.
        name: The region's name.
        enlargement: How many times as long as in training the voxels are.

    Raises:
        InputError: If the point is outside the scan.
    """
    point = np.asarray(point_lps_mm, float)
    _require_inside(scan.geometry, point)
    grid, click_vox = crop_at(scan.geometry, point, model.crop_vox, enlargement * model.spacing_mm)
    return ScanRegion(name, grid, click_vox)


def box_region(scan: Scan, corners_lps_mm: Corners, model: Metadata, *, name: str) -> ScanRegion:
    """Return the region around a box; it is at least one of the model's crops.

    Raises:
        InputError: If the box is empty, or its centre is outside the scan.
    """
    low, high = np.asarray(corners_lps_mm, float).reshape(2, 3)
    if not (high > low).all():
        raise InputError(
            f"the box from {low.tolist()} to {high.tolist()} mm is empty",
            "two corners as x0 y0 z0 x1 y1 z1, where each coordinate of the second is larger than "
            "that of the first",
            "give the corner with the smaller coordinates first in --box-lps-mm",
        )
    center = (low + high) / 2
    _require_inside(scan.geometry, center)
    box_vox = np.ceil((high - low)[::-1] / model.spacing_mm).astype(int)
    shape = np.maximum(box_vox, model.crop_vox)
    grid = cube_geometry(scan.geometry, center, shape=shape.tolist(), spacing_mm=model.spacing_mm)
    start = (shape - box_vox) // 2
    inside = tuple(map(slice, start.tolist(), (start + box_vox).tolist()))
    center_vox = (shape - 1) / 2
    return ScanRegion(name, grid, center_vox, inside)


def _require_inside(geometry: Geometry, point_lps_mm: FloatArray) -> None:
    """Raise an `InputError` that names the scan's corners if a point (x, y, z) is outside it."""
    if not geometry.contains(point_lps_mm):
        low_mm = np.array([axis.lower_mm[0] for axis in geometry.axes])
        high_mm = np.array([axis.upper_mm[-1] for axis in geometry.axes])
        first_corner = geometry.to_lps_mm(low_mm).round(1).tolist()
        last_corner = geometry.to_lps_mm(high_mm).round(1).tolist()
        raise InputError(
            f"the point {point_lps_mm.round(2).tolist()} lies outside the scan",
            f"patient coordinates x, y, z in mm (DICOM's LPS system) between {first_corner} and "
            f"{last_corner}",
            "correct the coordinates in --point-lps-mm or --box-lps-mm (if they come from a "
            "program that uses RAS, such as 3D Slicer, change the signs of x and y)",
        )
