"""Find the locations of one chest CT in another, and tell whether both show the same lungs.

Three steps each refine the one before: the shift at which the scans agree best, even if one shows
only a part; a smooth deformation; and around each location that is asked for, another small shift.
"""

import itertools
from functools import cached_property

import numpy as np
import SimpleITK as sitk
from numpy.typing import ArrayLike
from scipy import ndimage

from quorum.core.arrays import FloatArray
from quorum.images.alignment.deformable import deform
from quorum.images.alignment.template_matching import best_match, best_shift_mm
from quorum.images.alignment.volumes import Volume, coarser_grid, resample, upright_grid
from quorum.images.geometry import Geometry
from quorum.images.image_files import as_itk
from quorum.images.padding import OUTSIDE_HU
from quorum.images.points import Point, rounded_point
from quorum_ct_reader.follow_up.records import ScanRecord
from quorum_ct_reader.lungs.extent import SPACING_MM

# ASSUME: two scans show the same lungs if the pattern of their vessels correlates by at least 0.6
# at most locations (chosen by measuring: 0.23 to 0.32 in three pairs of people,
# and 0.83 in a deformed, noisy copy of one scan).
MIN_VESSEL_CORRELATION = 0.6
# ASSUME: a location is found if its surroundings correlate by at least 0.5 (choice).
MIN_LOCATION_CORRELATION = 0.5

# From lung to soft tissue.
_LOWEST_HU = -1000
_HIGHEST_HU = 200
_SHIFT_SPACING_MM = 8.0
_DEFORMATION_SPACING_MM = 4.0
_SURROUNDINGS_MM = 20.0
"""How far around a nodule or a point the images are compared."""
_SEARCH_VOX = 4
"""How far a location may be from where the deformation puts it."""
_NUM_VESSEL_LOCATIONS = 40
_MIN_VESSEL_LOCATIONS = 3
_MAX_TRIED_LOCATIONS = 1000
_MIN_PATTERNED_SHARE = 0.5
"""Lungs with vessels at fewer of the locations can't identify anyone."""
_MIN_PATTERN_VOXELS = 500
_MIN_PATTERN_HU = 20.0
"""The standard deviation of a patch that shows more than noise."""
_PLEURA_VOX = 3
"""The rim of the lungs is left out of their vessels' pattern: it is alike in all people."""
_MIN_DEVIATION_HU = 5.0
"""An image that varies less is blank, and correlates with nothing."""


class LungRegistration:
    """The map from locations in one scan to the same anatomy in another.

    Args:
        source: The scan whose locations are asked for.
        target: The scan in which they are looked for.
    """

    def __init__(self, source: ScanRecord, target: ScanRecord) -> None:
        self._lungs = source.lungs
        source_hu, target_hu = _clipped(source), _clipped(target)
        self._source = as_itk(*source_hu)
        self._target = as_itk(*target_hu)
        self._transform = _align(source_hu, target_hu)

    def estimate(self, point_lps_mm: ArrayLike) -> Point:
        """Return about where a point of the source is in the target, even beyond its ends."""
        point = np.asarray(point_lps_mm, float).tolist()
        return rounded_point(np.array(self._transform.TransformPoint(point)))

    def locate(self, center_lps_mm: Point, radius_mm: float) -> Point | None:
        """Return where a nodule's location is in the target; None if its surroundings aren't found.

        The nodule itself isn't compared, because it may have changed. If its surroundings have no
        pattern to look for, the deformation's estimate is returned.
        """
        # If the scans may be of two people, the vessels around this location must match too. The
        # search below could succeed on the chest wall alone, which is alike in all people.
        if self.shows_other_lungs:
            vessel_correlation = self._vessel_correlation_at(center_lps_mm)
            if vessel_correlation is None or vessel_correlation < MIN_VESSEL_CORRELATION:
                return None
        grid = _patch_grid(center_lps_mm, radius_mm + _SURROUNDINGS_MM)
        template = _sample(self._source, grid)
        nodule_radius_mm = radius_mm + SPACING_MM
        template[_distances_from_center_mm(grid) < nodule_radius_mm] = np.nan
        if not _has_pattern(template):
            return self.estimate(center_lps_mm)
        shift_mm, correlation = self._search(template, grid)
        if correlation < MIN_LOCATION_CORRELATION:
            return None
        return self.estimate(np.add(center_lps_mm, shift_mm))

    @cached_property
    def vessel_correlation(self) -> float | None:
        """The median correlation of the vessels, over locations in the lungs that both scans show.

        It is None if the lungs show no pattern, or the scans share too little of them.
        """
        points = self._shared_lung_points()
        correlations = [self._vessel_correlation_at(point) for point in points]
        known = [correlation for correlation in correlations if correlation is not None]
        if len(known) < max(_MIN_VESSEL_LOCATIONS, _MIN_PATTERNED_SHARE * len(points)):
            return None
        return float(np.median(known))

    @property
    def shows_other_lungs(self) -> bool:
        """Whether the vessels differ: the scans are of two people, or the registration failed."""
        correlation = self.vessel_correlation
        return correlation is not None and correlation < MIN_VESSEL_CORRELATION

    @cached_property
    def _inner_lungs(self) -> sitk.Image:
        """1 in the source's lungs without their rim, and 0 elsewhere."""
        is_inner = ndimage.binary_erosion(self._lungs.mask, iterations=_PLEURA_VOX)
        return as_itk(is_inner.astype(np.float32), self._lungs.geometry)

    def _shared_lung_points(self) -> list[FloatArray]:
        """Return some points (x, y, z) in the source's inner lungs that the target shows too."""
        voxels = np.argwhere(sitk.GetArrayViewFromImage(self._inner_lungs))
        tried_voxels = np.random.default_rng(0).permutation(voxels)[:_MAX_TRIED_LOCATIONS]
        points = map(self._lungs.geometry.index_to_lps, tried_voxels)
        return list(itertools.islice(filter(self._is_shared, points), _NUM_VESSEL_LOCATIONS))

    def _vessel_correlation_at(self, point_lps_mm: ArrayLike) -> float | None:
        """Return how well the vessels around a point match; None if the source shows none."""
        grid = _patch_grid(point_lps_mm, _SURROUNDINGS_MM)
        is_inner = _sample(self._inner_lungs, grid) > 0.5
        template = np.where(is_inner, _sample(self._source, grid), np.nan)
        if not _has_pattern(template):
            return None
        _, correlation = self._search(template, grid)
        return correlation

    def _is_shared(self, point_lps_mm: FloatArray) -> bool:
        """Return whether the target has data at the estimated location of a point of the source."""
        voxel = self._target.TransformPhysicalPointToIndex(self.estimate(point_lps_mm))
        is_inside = all(
            0 <= index < size for index, size in zip(voxel, self._target.GetSize(), strict=True)
        )
        return is_inside and not np.isnan(self._target[voxel])

    def _search(self, template: FloatArray, grid: Geometry) -> tuple[FloatArray, float]:
        """Return the shift (x, y, z) [mm] at which a template fits the target, and how well.

        The target is first deformed onto the source. The template, which lies on `grid`, is then
        moved by up to `_SEARCH_VOX` each way, so an offset of `_SEARCH_VOX` is a shift of 0.
        """
        wider_shape = np.add(grid.shape, 2 * _SEARCH_VOX)
        wider_grid = grid.continued([-_SEARCH_VOX] * 3, wider_shape.tolist())
        surroundings = _sample(self._target, wider_grid, self._transform)
        offsets = [range(2 * _SEARCH_VOX + 1)] * 3
        match = best_match(template, surroundings, offsets, min_deviation=_MIN_DEVIATION_HU)
        shift_zyx_mm = (match.offset_vox - _SEARCH_VOX) * SPACING_MM
        return shift_zyx_mm[::-1], match.correlation


def _align(source: Volume, target: Volume) -> sitk.Transform:
    """Return the transform from one `_clipped` scan's points to another's."""
    source, target = (
        scan.averaged_for(coarser_grid(scan.geometry, _DEFORMATION_SPACING_MM))
        for scan in (source, target)
    )
    grids = [upright_grid(scan.geometry, _SHIFT_SPACING_MM) for scan in (source, target)]
    upright = [
        Volume(scan.on_grid(grid), grid) for scan, grid in zip((source, target), grids, strict=True)
    ]
    shift_mm = best_shift_mm(*upright, min_deviation=_MIN_DEVIATION_HU)
    shift = sitk.TranslationTransform(3, shift_mm.tolist())
    fixed, moving = (
        Volume((scan.values - _LOWEST_HU) / (_HIGHEST_HU - _LOWEST_HU), scan.geometry)
        for scan in (source, target)
    )
    return deform(fixed, moving, shift, fixed.geometry).followed_by(shift)


def _clipped(record: ScanRecord) -> Volume:
    """Return an overview from lung to soft tissue [HU], with nan where nothing was scanned."""
    overview = record.overview
    clipped_hu = overview.image_hu.clip(_LOWEST_HU, _HIGHEST_HU).astype(np.float32)
    clipped_hu[overview.image_hu == OUTSIDE_HU] = np.nan
    return Volume(clipped_hu, overview.geometry)


def _sample(
    image: sitk.Image, grid: Geometry, transform: sitk.Transform | None = None
) -> FloatArray:
    """Return an image's values (z, y, x) at a grid's points, after a transform; nan outside."""
    return resample(image, grid, transform, sitk.sitkLinear, np.nan)


def _patch_grid(center_lps_mm: ArrayLike, radius_mm: float) -> Geometry:
    """Return a cube along the patient's axes that reaches this far from its centre."""
    radius_vox = round(radius_mm / SPACING_MM)
    origin_lps_mm = np.asarray(center_lps_mm) - radius_vox * SPACING_MM
    return Geometry.regular([2 * radius_vox + 1] * 3, [SPACING_MM] * 3, origin_lps_mm)


def _distances_from_center_mm(patch: Geometry) -> FloatArray:
    """Return each voxel's distance (z, y, x) from the middle of a cube."""
    offsets_vox = np.indices(patch.shape) - patch.shape[0] // 2
    distances_mm: FloatArray = np.linalg.norm(offsets_vox, axis=0) * SPACING_MM
    return distances_mm


def _has_pattern(template: FloatArray) -> bool:
    """Return whether a patch in HU has enough known voxels and contrast to be matched."""
    known_hu = template[~np.isnan(template)]
    return known_hu.size >= _MIN_PATTERN_VOXELS and bool(known_hu.std() >= _MIN_PATTERN_HU)
