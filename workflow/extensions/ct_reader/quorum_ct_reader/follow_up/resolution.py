"""Bring two images of a nodule to the resolution of the coarser one.

Thick slices and soft kernels blur a nodule, so that its mask grows: one breath can give 630 mm³ at
1 mm and 940 mm³ at 5 mm. Blurring can't be undone, but it can be done to the other image as well.
"""

from dataclasses import dataclass, replace

import numpy as np
from scipy import ndimage

from quorum.core.arrays import Array, FloatArray
from quorum.images.geometry import Geometry, cube_geometry
from quorum.images.padding import OUTSIDE_HU
from quorum.images.points import Point
from quorum.images.scans import read_grid
from quorum_ct_reader.follow_up.volumes import ChestVolume, are_alike
from quorum_ct_reader.lungs.extent import Lungs

_AIR_HU = -1024
_SOFT_TISSUE_HU = 200
_LUNG_PERCENTILE = 10
_MAX_LUNG_HU = -750.0
"""Used where a cube holds too little lung, as around a mass."""
_BLURS_MM = np.arange(0, 2.01, 0.1)
"""The standard deviations of the Gaussian kernels that are tried."""
_SHARPNESS_SHAPE = (12, 40, 40)
_SHARPNESS_SPACING_MM = 0.75
_FINE_MM = 1.0
_COARSE_MM = 3.0


@dataclass(frozen=True)
class NoduleView:
    """A nodule's location in one scan, and the image around it."""

    center_lps_mm: Point
    volume: ChestVolume
    lungs: Lungs

    @property
    def lung_hu(self) -> float:
        """The density of the lung around the location: a low percentile of the image.

        It is at most `_MAX_LUNG_HU`, in case the image shows hardly any lung.
        """
        image_hu = self.volume.image_hu
        low_hu = np.percentile(image_hu[image_hu != OUTSIDE_HU], _LUNG_PERCENTILE)
        return min(float(low_hu), _MAX_LUNG_HU)

    def grid(self, shape: tuple[int, int, int], spacing_mm: float) -> Geometry:
        """Return a grid of cubic voxels around the location."""
        return cube_geometry(
            self.volume.geometry, self.center_lps_mm, shape=shape, spacing_mm=spacing_mm
        )

    def image_on(self, grid: Geometry) -> FloatArray:
        """Return the image (z, y, x) [HU] on a grid."""
        return read_grid(self.volume.as_scan(), grid).image.astype(np.float32)


def match_resolution(first: NoduleView, second: NoduleView) -> tuple[NoduleView, NoduleView]:
    """Return both views at the worse resolution: the thicker slices, and the softer image."""
    first_thickness_mm = first.volume.reconstruction.slice_thickness_mm
    second_thickness_mm = second.volume.reconstruction.slice_thickness_mm
    if not are_alike(first_thickness_mm, second_thickness_mm):
        if first_thickness_mm < second_thickness_mm:
            first = _with_slices_of(first, second)
        else:
            second = _with_slices_of(second, first)
    return _no_sharper_than(first, second), _no_sharper_than(second, first)


def _with_slices_of(thin: NoduleView, thick: NoduleView) -> NoduleView:
    """Return the view `thin` with its slices averaged into slices as thick as those of `thick`.

    The new slices lie at the same distances from the nodule's centre as the slices of `thick`.
    """
    thin_grid = thin.volume.geometry
    thick_grid = thick.volume.geometry
    thin_slices = thin_grid.axes[0]
    thickness_mm = thick.volume.reconstruction.slice_thickness_mm

    thick_nodule_z_mm = thick_grid.along_axes_mm(thick.center_lps_mm)[0]
    from_nodule_mm = thick_grid.axes[0].centers_mm - thick_nodule_z_mm
    thin_nodule_z_mm = thin_grid.along_axes_mm(thin.center_lps_mm)[0]
    centers_mm = thin_nodule_z_mm + from_nodule_mm
    # A new slice (row) is the mean of the thin ones (columns), weighted by their overlap with it.
    # New slices that overlap none are left out.
    lower_mm = np.maximum(centers_mm[:, None] - thickness_mm / 2, thin_slices.lower_mm)
    upper_mm = np.minimum(centers_mm[:, None] + thickness_mm / 2, thin_slices.upper_mm)
    overlaps_mm = (upper_mm - lower_mm).clip(min=0)
    is_scanned = overlaps_mm.any(axis=1)
    weights = overlaps_mm[is_scanned] / overlaps_mm[is_scanned].sum(axis=1, keepdims=True)
    image_hu = np.tensordot(weights, thin.volume.image_hu.clip(min=_AIR_HU), axes=1)

    first_index = thin_slices.mm_to_index(centers_mm[is_scanned][0])
    geometry = Geometry.regular(
        image_hu.shape,
        (thick_grid.spacing_mm[0], *thin_grid.spacing_mm[1:]),
        thin_grid.index_to_lps((first_index, 0, 0)),
        thin_grid.direction,
    )
    reconstruction = thin.volume.reconstruction.replace(slice_thickness_mm=thickness_mm)
    return replace(thin, volume=ChestVolume(_rounded(image_hu), geometry, reconstruction))


def _no_sharper_than(view: NoduleView, other: NoduleView) -> NoduleView:
    """Return a view that is blurred within its slices until it is about as soft as the other.

    A kernel's name doesn't tell how sharp it is, so that is measured in the images.
    """
    wanted_sharpness = _sharpness(_image_for_sharpness(other))
    image_hu = _image_for_sharpness(view)
    spacing_mm = (_SHARPNESS_SPACING_MM,) * 3
    mismatches = [
        abs(_sharpness(_blur_slices(image_hu, spacing_mm, blur_mm)) - wanted_sharpness)
        for blur_mm in _BLURS_MM
    ]
    volume = view.volume
    best_blur_mm = _BLURS_MM[np.argmin(mismatches)]
    blurred_hu = _blur_slices(
        volume.image_hu.clip(min=_AIR_HU), volume.geometry.spacing_mm, best_blur_mm
    )
    return replace(view, volume=replace(volume, image_hu=_rounded(blurred_hu)))


def _image_for_sharpness(view: NoduleView) -> FloatArray:
    """Return a view on a fixed grid (z, y, x) [HU], with bone clipped to soft tissue."""
    image_hu = view.image_on(view.grid(_SHARPNESS_SHAPE, _SHARPNESS_SPACING_MM))
    return image_hu.clip(max=_SOFT_TISSUE_HU)


def _sharpness(image_hu: FloatArray) -> float:
    """Return how strong the finest detail in an image's slices is, relative to coarser detail."""
    spacing_mm = (_SHARPNESS_SPACING_MM,) * 3
    without_fine = _blur_slices(image_hu, spacing_mm, _FINE_MM)
    without_coarse = _blur_slices(image_hu, spacing_mm, _COARSE_MM)
    coarse_detail_hu = max(float((without_fine - without_coarse).std()), 1.0)
    return float((image_hu - without_fine).std()) / coarse_detail_hu


def _blur_slices(image_hu: Array, spacing_mm: tuple[float, ...], sigma_mm: float) -> FloatArray:
    """Return an image (z, y, x) after a Gaussian filter along y and x."""
    _, row_mm, column_mm = spacing_mm
    sigma_vox = (0, sigma_mm / row_mm, sigma_mm / column_mm)
    blurred_hu: FloatArray = ndimage.gaussian_filter(image_hu.astype(np.float32), sigma_vox)
    return blurred_hu


def _rounded(image_hu: FloatArray) -> Array:
    return np.rint(image_hu).astype(np.int16)
