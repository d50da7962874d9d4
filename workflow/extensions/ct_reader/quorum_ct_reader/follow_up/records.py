"""What is needed of a scan to follow its nodules."""

from dataclasses import dataclass

import numpy as np
from numpy.typing import ArrayLike

from quorum.chest.lungs import read_whole
from quorum.images.dicom.series_info import SeriesInfo
from quorum.images.geometry import flip_array
from quorum.images.padding import OUTSIDE_HU
from quorum.images.points import Point
from quorum.images.scans import Scan
from quorum_ct_reader.follow_up.resolution import NoduleView
from quorum_ct_reader.follow_up.volumes import ChestVolume, Reconstruction
from quorum_ct_reader.lungs.extent import SPACING_MM, Lungs

_LUNG_MARGIN_MM = 20.0
_OVERVIEW_STEP_HU = 8
"""The overview is rounded to steps that are far below the noise."""
_MIN_CUBE_MM = 44.0
_CUBE_PER_LONG_AXIS = 2.5
_MAX_CUBE_VOX = 96
"""Larger cubes, which hold masses, get larger voxels."""


@dataclass(frozen=True, eq=False)
class ScanRecord:
    """A scan, as far as a timeline needs it."""

    examination: SeriesInfo
    lungs: Lungs
    overview: ChestVolume
    """The lungs and what surrounds them, at 2 mm."""
    whole: ChestVolume
    """The scan at its own resolution."""

    def shows(self, center_lps_mm: ArrayLike, radius_mm: float) -> bool:
        """Return whether one of the record's images contains the whole of a ball."""
        volumes = (self.whole, self.overview)
        return any(volume.shows(center_lps_mm, radius_mm) for volume in volumes)

    def view_at(self, center_lps_mm: Point, long_axis_mm: float) -> NoduleView:
        """Return a cube around a nodule: from the overview if the scan doesn't show all of it."""
        side_mm = max(_MIN_CUBE_MM, _CUBE_PER_LONG_AXIS * long_axis_mm)
        volume = self.whole if self.whole.shows(center_lps_mm, long_axis_mm / 2) else self.overview
        cube = volume.cube(center_lps_mm, side_mm).no_finer_than(side_mm / _MAX_CUBE_VOX)
        return NoduleView(center_lps_mm, cube, self.lungs)


def record_scan(scan: Scan, lungs: Lungs) -> ScanRecord:
    """Return the record of an opened scan."""
    whole = _whole_volume(scan)
    overview = _overview(scan, whole.reconstruction).between(*lungs.box_lps_mm(_LUNG_MARGIN_MM))
    return ScanRecord(scan.info, lungs, overview, whole)


def _whole_volume(scan: Scan) -> ChestVolume:
    """Return all voxels of an opened scan, without copying them."""
    assert scan.voxels is not None, "the scan must be in memory"
    slice_spacing_mm, *pixel_mm = scan.geometry.spacing_mm
    reconstruction = Reconstruction(
        slice_thickness_mm=max(scan.info.slice_thickness_mm or 0, slice_spacing_mm),
        pixel_mm=max(pixel_mm),
        kernel=scan.info.kernel,
        has_contrast_agent=scan.info.has_contrast_agent,
    )
    image_hu = flip_array(scan.voxels, scan.geometry.canonical_flips())
    return ChestVolume(image_hu, scan.geometry.canonical(), reconstruction)


def _overview(scan: Scan, reconstruction: Reconstruction) -> ChestVolume:
    """Return the whole scan on a coarse grid, with its HU rounded to `_OVERVIEW_STEP_HU`."""
    image_hu, coverage, grid = read_whole(scan, SPACING_MM)
    rounded_hu = np.rint(image_hu / np.float32(_OVERVIEW_STEP_HU)) * _OVERVIEW_STEP_HU
    return ChestVolume(
        np.where(coverage, rounded_hu, OUTSIDE_HU).astype(np.int16),
        grid,
        reconstruction.resampled(scan.geometry, grid),
    )
