"""Find the locations of one chest CT in another, and tell whether both show the same lungs.

Three steps each refine the one before: the shift at which the scans agree best, even if one shows
only a part; a smooth deformation; and around each location that is asked for, another small shift.
"""

import itertools
from functools import cached_property
from typing import NamedTuple

import numpy as np
import SimpleITK as sitk
from numpy.typing import ArrayLike
from scipy import fft, ndimage

from quorum.core.arrays import FloatArray
from quorum.images.geometry import Geometry, whole_geometry
from quorum.images.image_files import as_itk
from quorum.images.padding import OUTSIDE_HU
from quorum.images.points import Point, rounded_point
from quorum_ct_reader.follow_up.records import ScanRecord
from quorum_ct_reader.follow_up.volumes import Volume
from quorum_ct_reader.lungs.extent import SPACING_MM

# ASSUME: two scans show the same lungs if the pattern of their vessels correlates by at least 0.6
# at most locations (chosen by measuring: 0.19 to 0.47 in five pairs of people,
# and 0.83 to 0.93 in six simulated scans of the same person).
MIN_VESSEL_CORRELATION = 0.6
# ASSUME: a location is found if its surroundings correlate by at least 0.5 (choice).
MIN_LOCATION_CORRELATION = 0.5

# From lung to soft tissue.
_LOWEST_HU = -1000
_HIGHEST_HU = 200
_SHIFT_SPACING_MM = 8.0
_MIN_OVERLAP = 0.4
"""The share of the smaller image that must be in the other."""
# ASSUME: the lungs move smoothly: coarse steps first, each field smoothed over 1.5 voxels (choice;
# the test warps a real scan by up to 20 mm).
_ITERATIONS_BY_SPACING_MM = {8.0: 60, 4.0: 15}
_SMOOTHING_VOX = 1.5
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


class TemplateMatch(NamedTuple):
    """Where a template fits best in an image."""

    offset_vox: FloatArray
    """The image's index (z, y, x) of the template's first voxel. It may be fractional."""
    correlation: float


class Registration:
    """The map from locations in one scan to the same anatomy in another.

    Args:
        source: The scan whose locations are asked for.
        target: The scan in which they are looked for.
    """

    def __init__(self, source: ScanRecord, target: ScanRecord) -> None:
        self._lungs = source.lungs
        self._source = _as_image(source.overview)
        self._target = _as_image(target.overview)
        shift_mm = _best_shift_mm(source.overview, target.overview)
        self._transform = _deform(source.overview, target.overview, shift_mm)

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
        match = best_match(template, surroundings, offsets=[range(2 * _SEARCH_VOX + 1)] * 3)
        shift_zyx_mm = (match.offset_vox - _SEARCH_VOX) * SPACING_MM
        return shift_zyx_mm[::-1], match.correlation


def best_match(template: FloatArray, image: FloatArray, offsets: list[range]) -> TemplateMatch:
    """Return where a template correlates best with an image. Both are (z, y, x), nan if unknown.

    Source: masked normalised cross-correlation, Padfield 2012 (doi 10.1109/TIP.2011.2181402).

    Args:
        template: What is looked for.
        image: Where it is looked for.
        offsets: For each axis, the indices in the image to try for the template's first voxel.
    """
    correlations = _correlations(template, image, offsets)
    peak = np.unravel_index(correlations.argmax(), correlations.shape)
    first_offset = np.array([axis.start for axis in offsets])
    return TemplateMatch(first_offset + _refine_peak(correlations, peak), float(correlations[peak]))


def _correlations(template: FloatArray, image: FloatArray, offsets: list[range]) -> FloatArray:
    """Return Pearson's correlation at each offset (z, y, x); 0 where too little overlaps.

    It needs only sums over the voxels that are known in both images. Each sum is computed for all
    offsets at once, as a cross-correlation by FFT. The arguments are those of `best_match`.
    """
    # An FFT wraps around. Pad so that the template meets only zeros where it sticks out of the
    # image: before its start at the lowest offset tried, and past its end at the highest.
    padded_shape = [
        fft.next_fast_len(max(image_length - tried.start, template_length + tried[-1]), real=True)
        for template_length, image_length, tried in zip(
            template.shape, image.shape, offsets, strict=True
        )
    ]

    def spectra_of_powers(values: FloatArray) -> list[FloatArray]:
        """Return the spectra of the values to the powers 0, 1 and 2, with 0 in place of nan."""
        is_known = ~np.isnan(values)
        known_values = np.nan_to_num(values).astype(float)
        return [fft.rfftn(is_known * known_values**power, padded_shape) for power in (0, 1, 2)]

    template_spectra = spectra_of_powers(template)
    image_spectra = spectra_of_powers(image)

    def sum_over_overlap(template_power: int, image_power: int) -> FloatArray:
        """Return at each offset the sum of the two images' product, each raised to its power."""
        product = template_spectra[template_power].conj() * image_spectra[image_power]
        # A negative offset indexes from the end, which is where the FFT wraps its sum to.
        sums: FloatArray = fft.irfftn(product, padded_shape)[np.ix_(*offsets)]
        return sums

    count = sum_over_overlap(0, 0).clip(min=1)
    template_mean = sum_over_overlap(1, 0) / count
    image_mean = sum_over_overlap(0, 1) / count
    covariance = sum_over_overlap(1, 1) / count - template_mean * image_mean
    template_variance = sum_over_overlap(2, 0) / count - template_mean**2
    image_variance = sum_over_overlap(0, 2) / count - image_mean**2
    min_variance = _MIN_DEVIATION_HU**2
    deviations = np.sqrt(template_variance.clip(min_variance) * image_variance.clip(min_variance))

    num_known = min(np.isfinite(template).sum(), np.isfinite(image).sum())
    return np.where(count >= _MIN_OVERLAP * num_known, covariance / deviations, 0)


def _refine_peak(values: FloatArray, peak: tuple[np.intp, ...]) -> FloatArray:
    """Return a maximum's fractional index, from a parabola through it and its two neighbours.

    Each axis is refined on its own. At the array's border, the index stays whole.
    """
    refined = np.array(peak, float)
    for axis, index in enumerate(peak):
        other_indices = tuple(np.delete(peak, axis))
        line = np.moveaxis(values, axis, -1)[other_indices]
        if 0 < index < len(line) - 1:
            before, top, after = line[index - 1 : index + 2]
            curvature = before - 2 * top + after
            refined[axis] += (before - after) / (2 * curvature) if curvature else 0
    return refined


def _best_shift_mm(source: Volume, target: Volume) -> FloatArray:
    """Return the shift (x, y, z) from the source's points to the target's."""
    source_grid = _upright_grid(source, _SHIFT_SPACING_MM)
    target_grid = _upright_grid(target, _SHIFT_SPACING_MM)
    template = _sample(_as_image(source, _SHIFT_SPACING_MM), source_grid)
    image = _sample(_as_image(target, _SHIFT_SPACING_MM), target_grid)
    # Every offset at which the two overlap by at least one voxel.
    all_offsets = [
        range(1 - template_length, image_length)
        for template_length, image_length in zip(template.shape, image.shape, strict=True)
    ]
    match = best_match(template, image, all_offsets)
    return target_grid.index_to_lps(match.offset_vox) - source_grid.index_to_lps((0, 0, 0))


def _deform(source: Volume, target: Volume, shift_mm: FloatArray) -> sitk.Transform:
    """Return the transform from the source's points to the target's, starting from a shift.

    Source: demons with symmetric forces, Vercauteren 2009 (doi 10.1016/j.neuroimage.2008.10.040).
    """
    shift = sitk.TranslationTransform(3, shift_mm.tolist())
    field = None
    for spacing_mm, num_iterations in _ITERATIONS_BY_SPACING_MM.items():
        grid = _upright_grid(source, spacing_mm)
        fixed_hu = _sample(_as_image(source, spacing_mm), grid)
        moving_hu = _sample(_as_image(target, spacing_mm), grid, shift)
        fixed = as_itk(_filled(fixed_hu, moving_hu), grid)
        moving = as_itk(_filled(moving_hu, fixed_hu), grid)
        demons = sitk.FastSymmetricForcesDemonsRegistrationFilter()
        demons.SetNumberOfIterations(num_iterations)
        demons.SetStandardDeviations(_SMOOTHING_VOX)
        if field is None:
            field = demons.Execute(fixed, moving)
        else:
            field = sitk.Resample(field, fixed, useNearestNeighborExtrapolator=True)
            field = demons.Execute(fixed, moving, field)
    # A composite applies its last transform first: the deformation, and then the shift.
    return sitk.CompositeTransform([shift, sitk.DisplacementFieldTransform(field)])


def _filled(image_hu: FloatArray, other_hu: FloatArray) -> FloatArray:
    """Return `image_hu` with `other_hu` in place of nan, so the two don't differ there."""
    return np.nan_to_num(np.where(np.isnan(image_hu), other_hu, image_hu), nan=_LOWEST_HU)


def _as_image(overview: Volume, spacing_mm: float = SPACING_MM) -> sitk.Image:
    """Return an overview as a SimpleITK image for registration, averaged to about this spacing.

    Its HU are clipped to the range from lung to soft tissue, with nan where nothing was scanned.
    """
    clipped_hu = overview.image_hu.clip(_LOWEST_HU, _HIGHEST_HU).astype(np.float32)
    clipped_hu[overview.image_hu == OUTSIDE_HU] = np.nan
    factor = round(spacing_mm / SPACING_MM)
    factors_xyz = [min(factor, length) for length in reversed(clipped_hu.shape)]
    return sitk.BinShrink(as_itk(clipped_hu, overview.geometry), factors_xyz)


def _sample(
    image: sitk.Image, grid: Geometry, transform: sitk.Transform | None = None
) -> FloatArray:
    """Return an image's values (z, y, x) at a grid's points, after a transform; nan outside."""
    reference = as_itk(np.zeros(grid.shape, np.uint8), grid)
    sampled = sitk.Resample(
        image, reference, transform or sitk.Transform(), sitk.sitkLinear, np.nan
    )
    values: FloatArray = sitk.GetArrayFromImage(sampled)
    return values


def _upright_grid(volume: Volume, spacing_mm: float) -> Geometry:
    """Return a grid along the patient's axes, with the size and the centre of a volume."""
    own_grid = whole_geometry(volume.geometry, spacing_mm)
    half_extent_vox = (np.array(own_grid.shape) - 1) / 2
    center_lps_mm = own_grid.index_to_lps(half_extent_vox)
    half_extent_xyz_mm = half_extent_vox[::-1] * spacing_mm
    origin_lps_mm = center_lps_mm - half_extent_xyz_mm
    return Geometry.regular(own_grid.shape, own_grid.spacing_mm, origin_lps_mm)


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
