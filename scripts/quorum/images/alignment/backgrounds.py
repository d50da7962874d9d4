"""Find where an image shows nothing, and hide that where the other image shows tissue.

A field of view, a stripped skull or a torn section ends in an edge that the other image lacks. A
registration would pull the other's tissue onto that edge.
"""

import math

import numpy as np
import scipy  # Loads its parts on first use.

from quorum.core.arrays import Array, BoolArray, FloatArray
from quorum.images.alignment.matrices import as_transform
from quorum.images.alignment.volumes import (
    MaskedVolume,
    Volume,
    limited_grid,
    longest_side_mm,
    mean_of_channels,
    normalized,
)
from quorum.images.geometry import Geometry, tight_box

# ASSUME: an image has a background if a narrow range of values fills half of its rim (choice).
_RIM_SHARE = 0.03
_NARROW_RANGE = 0.06
_MIN_SHARE_OF_RIM = 0.5
_END_OF_SCALE = 0.2
_NOISE_DEVIATIONS = 4
_MIN_TISSUE_CONTRAST = 0.1
_ROUNDING = 1e-4
_MIN_FILLED_SHARE = 0.01
# ASSUME: two outlines that are less than 3 % of the image's side apart are the same one (choice).
_MIN_MISSING_THICKNESS = 0.03
_OUTLINE_SHARE = 0.007
"""Of the image's side, to which an outline's blur reaches."""
_MAX_VOXELS = 150_000


class Scene:
    """An image with values from 0 to 1, divided into its tissue and its background.

    Attributes:
        image: The image.
        content: Its part within the box around all that it shows.
        interior: The same on a coarser grid, where it is unknown on and outside its outline.
    """

    def __init__(self, image: Volume) -> None:
        self.image = image
        values, self._grid = image.averaged_for(limited_grid(image.geometry, _MAX_VOXELS))
        self._is_empty = _filled(values)
        self._is_tissue = ~self._is_empty & ~np.isnan(values)
        level, share = _commonest_on_rim(values)
        if share >= _MIN_SHARE_OF_RIM:
            self._is_empty |= _surrounding(values, level)
            self._is_tissue &= np.abs(values - level) > _MIN_TISSUE_CONTRAST
        self.content = _within_box(image, self._grid, ~self._is_empty)
        width = 2 * max(round(_OUTLINE_SHARE * max(values.shape[1:])), 1) + 1
        is_outer = scipy.ndimage.maximum_filter(self._is_empty, (1, width, width))
        interior = Volume(np.where(is_outer, np.nan, values), self._grid)
        self.interior = _within_box(interior, self._grid, ~self._is_empty)

    @property
    def is_2d(self) -> bool:
        """Whether the image has a single slice."""
        return self._grid.shape[0] == 1

    def mirrored(self, axis: int) -> Scene:
        """Return the scene of the image's mirror image along one of the array's axes."""
        return Scene(self.image._replace(values=np.flip(self.image.values, axis)))

    def without_missing_tissue(self, other: Scene, matrix: FloatArray) -> Volume:
        """Return the image, unknown where it is empty although the other image shows tissue.

        Args:
            other: The other image.
            matrix: (4, 4), roughly takes this image's points to the other's.
        """
        if not self._is_empty.any():
            return self.image
        grid = self._grid
        thickness_mm = _MIN_MISSING_THICKNESS * longest_side_mm(self.content.geometry)
        box = np.array([max(round(thickness_mm / step_mm), 2) for step_mm in grid.spacing_mm])
        is_shown = Volume(other._is_tissue, other._grid).labels_on_grid(grid, as_transform(matrix))
        # Bone may be as dark as air, so narrow gaps belong to the tissue.
        in_other, in_this = (
            scipy.ndimage.grey_closing(mask, 2 * box + 1)
            for mask in (is_shown > 0, ~self._is_empty)
        )
        cores = scipy.ndimage.minimum_filter(in_other & ~in_this, box)
        if not cores.any():
            return self.image
        # A missing part tapers off beyond its thick core, and the voxels on its edge are mixed.
        is_missing = self._is_empty & scipy.ndimage.maximum_filter(cores, 3 * box + 1)
        widened = Volume(scipy.ndimage.maximum_filter(is_missing, 3), grid)
        is_hidden = widened.labels_on_grid(self.image.geometry) > 0
        return MaskedVolume(np.where(is_hidden, np.nan, self.image.values), self.image.geometry)


def background_values(values: Array, geometry: Geometry) -> FloatArray:
    """Return the value that each channel (channel, z, y, x) has where an image shows nothing.

    That is the air of a scan, or the empty slide. If tissue fills the whole image, it is the dark
    end of the scale or, for a 2D image that is mostly bright, the bright end.
    """
    grey = normalized(mean_of_channels(values, geometry)).values
    level, share = _commonest_on_rim(grey)
    is_background = _rim(grey.shape)
    is_2d = len(grey) == 1
    is_slide_or_dark_field = is_2d and min(level, 1 - level) < _END_OF_SCALE
    if share < _MIN_SHARE_OF_RIM and not is_slide_or_dark_field:
        level = float(is_2d and np.nanmedian(grey) > 0.5)
        is_background = np.ones_like(is_background)
    is_background &= np.abs(grey - level) <= _NARROW_RANGE
    medians: FloatArray = np.median(values[:, is_background], axis=1)
    return medians


def _rim(shape: tuple[int, ...]) -> BoolArray:
    """Return the mask of the voxels near the border of their slice."""
    _, height, width = (math.ceil(_RIM_SHARE * length) for length in shape)
    is_rim = np.ones(shape, bool)
    is_rim[:, height:-height, width:-width] = False
    return is_rim


def _commonest_on_rim(values: FloatArray) -> tuple[float, float]:
    """Return the middle of the narrow range that has most of the rim's values, and their share."""
    rim = np.sort(values[_rim(values.shape) & ~np.isnan(values)])
    if not rim.size:
        return 0.5, 0.0
    counts = rim.searchsorted(rim + _NARROW_RANGE, side="right") - np.arange(rim.size)
    first = counts.argmax()
    return float(rim[first + counts[first] // 2]), float(counts[first] / rim.size)


def _surrounding(values: FloatArray, level: float) -> BoolArray:
    """Return the background of a level that surrounds the tissue in each slice, with its noise."""
    is_rim = _rim(values.shape)
    distances = np.abs(values - level)
    noise = float(distances[is_rim & (distances < _NARROW_RANGE)].mean())
    is_like = distances <= min(_NOISE_DEVIATIONS * noise + _ROUNDING, _NARROW_RANGE)
    in_plane = np.pad(scipy.ndimage.generate_binary_structure(2, 1)[None], [(1, 1), (0, 0), (0, 0)])
    components, _ = scipy.ndimage.label(is_like, in_plane)
    is_tissue = ~np.isin(components, np.unique(components[is_rim & is_like]))
    # Specks of noise aren't tissue.
    is_outside: BoolArray = ~scipy.ndimage.grey_opening(is_tissue, size=(1, 3, 3))
    return is_outside


def _filled(values: FloatArray) -> BoolArray:
    """Return the areas that a program has filled with one value, so that they lack all noise."""
    is_flat = scipy.ndimage.morphological_gradient(values, size=(1, 3, 3)) < _ROUNDING
    if is_flat.mean() < _MIN_FILLED_SHARE:
        return np.zeros(values.shape, bool)
    fill = np.nanquantile(values[is_flat], 0.5, method="nearest")
    is_inside = is_flat & (np.abs(values - fill) < _ROUNDING)
    is_filled: BoolArray = scipy.ndimage.maximum_filter(is_inside, size=(1, 3, 3))
    return is_filled


def _within_box(image: Volume, grid: Geometry, mask: BoolArray) -> Volume:
    """Return an image's part in the box around a mask, which lies on a coarser grid."""
    if not mask.any():
        return image
    ratios = np.divide(image.geometry.shape, grid.shape)
    box = [
        (math.floor(side.start * ratio), min(math.ceil(side.stop * ratio), length))
        for side, ratio, length in zip(
            tight_box(mask, margin=3), ratios, image.geometry.shape, strict=True
        )
    ]
    return Volume(image.values[tuple(slice(*ends) for ends in box)], image.geometry.part(box))
