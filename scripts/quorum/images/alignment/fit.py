"""Tell a true alignment from the best false one.

Any two heads or fundus photographs share an outline, and with it much mutual information. So the
edges inside the outlines are compared, and count only as far as they match better than they would
in a false position: shifted, or turned over.
"""

import math
import statistics
from typing import NamedTuple

import numpy as np
import SimpleITK as sitk
from scipy import fft

from quorum.core.arrays import FloatArray
from quorum.images.alignment.backgrounds import Scene
from quorum.images.alignment.edges import edge_directions
from quorum.images.alignment.matrices import as_transform, without_zoom
from quorum.images.alignment.volumes import (
    MaskedVolume,
    Volume,
    coarser_grid,
    limited_grid,
    longest_side_mm,
    size_mm,
)

# ASSUME: these settings suit any images (chosen on the tuning half of
# tests/bench/bench_registration_refusals.py).
# The images are compared on a coarse grid and a fine one, with so many voxels.
_SIZES_2D = (48**2, 96**2)
_SIZES_3D = (20**3, 30**3)
_MIN_FALSE_SHIFT_VOX = 3.5
_MIN_SHARED_VOXELS = 30
_BLANK_SIDE_VOX = 12
_MIN_INNER_DEVIATION = 0.02
"""Of values from 0 to 1. An image that varies less, such as a mask, has only its outline."""
_CERTAIN_CORRELATION = 0.92
_CHANCE_DEVIATIONS = 3
_SIZE_OF_DETAILS_2D = 144**2
_SEARCHED_DEVIATIONS = 8
"""What the best of all angles, zooms and shifts reaches by chance, on the coarse grid."""


class _Match(NamedTuple):
    """The correlation of two images' edges, where they lie and in false positions.

    Attributes:
        overlap: The share of the smaller image that lies in the other.
        shifted: The correlations after each shift by more than a few voxels.
        turned_over: The best one after one image is reflected through a point, which maps any
            ellipse or ellipsoid onto itself.
    """

    correlation: float
    overlap: float
    shifted: FloatArray
    turned_over: float

    @property
    def lead(self) -> float:
        """By how much the correlation exceeds that of the best false position."""
        return self.correlation - max(float(self.shifted.max()), self.turned_over)


def fit_of(fixed: Scene, moving: Scene, matrix: FloatArray) -> float:
    """Return by how much the correlation of two images' edges exceeds that of any false position.

    It is about 0 or less for a false alignment, and at most about 1. `matrix` (4, 4) takes the
    fixed image's points to the moving one's.
    """
    whole = _match(fixed.content, moving.content, matrix, _sizes(fixed.image)[0])
    # A symmetric shape matches itself when it is turned over, too.
    by_outline = whole.correlation - float(whole.shifted.max())
    by_interior = _lead(fixed.interior, moving.interior, matrix)
    is_blank = _is_blank(fixed.interior) and _is_blank(moving.interior)
    may_use_outline = is_blank or whole.correlation > _CERTAIN_CORRELATION
    return max(by_interior, by_outline) if may_use_outline else by_interior


def fit_beyond_chance(fixed: Scene, moving: Scene, matrix: FloatArray) -> float:
    """Return the part of two 2D images' fit that the search for their position can't have made.

    Among all angles and zooms, it finds some match for the large shapes of any two eyes. It doesn't
    for their fine vessels.
    """
    coarse, fine = (
        _match(fixed.interior, moving.interior, matrix, size)
        for size in (_SIZES_2D[0], _SIZE_OF_DETAILS_2D)
    )
    beyond_chance = coarse.correlation - _SEARCHED_DEVIATIONS * float(coarse.shifted.std())
    return max(min(coarse.lead, beyond_chance), fine.lead)


def bent_fit_of(fixed: Scene, moving: Scene, transform: sitk.Transform) -> float:
    """Return the fit inside the outlines after a deformation, which raises a false one's too."""
    grid = fixed.interior.geometry
    warped = Volume(moving.interior.on_grid(grid, transform), grid)
    return _lead(fixed.interior, warped, np.eye(4))


def edge_correlation(fixed: Volume, moving: Volume, matrix: FloatArray) -> float:
    """Return how well two images' edges match, less what few edges or little overlap may by chance.

    Unlike `fit_of`, it also ranks the positions of a symmetric image.
    """
    match = _match(fixed, moving, matrix, _sizes(fixed)[1])
    beyond_chance = match.correlation - _CHANCE_DEVIATIONS * float(match.shifted.std())
    return max(beyond_chance, 0) * math.sqrt(match.overlap)


class InnerCorrelations(NamedTuple):
    """How two images correlate inside their outlines. The values only do in one modality."""

    edges: float
    values: float


def inner_correlations(fixed: Scene, moving: Scene, transform: sitk.Transform) -> InnerCorrelations:
    """Return the correlations after any transform, on a finer grid than that of `fit_of`."""
    first, grid = fixed.interior
    second = moving.interior.on_grid(grid, transform)
    is_shared = ~np.isnan(first + second)
    if is_shared.sum() < _MIN_SHARED_VOXELS:
        return InnerCorrelations(0, 1)
    edges = (_unit(edge_directions(np.where(is_shared, each, np.nan))) for each in (first, second))
    values = (_unit(each[is_shared] - each[is_shared].mean()) for each in (first, second))
    return InnerCorrelations(float(np.vdot(*edges)), float(np.vdot(*values)))


def _lead(fixed: Volume, moving: Volume, matrix: FloatArray) -> float:
    """Return the lead over the best false position, as the mean on a coarse grid and a fine one."""
    return statistics.fmean(_match(fixed, moving, matrix, size).lead for size in _sizes(fixed))


def _sizes(image: Volume) -> tuple[int, int]:
    return _SIZES_2D if image.geometry.shape[0] == 1 else _SIZES_3D


def _is_blank(image: Volume) -> bool:
    if np.isfinite(image.values).sum() < _MIN_SHARED_VOXELS:
        return True
    # Averaging removes the noise.
    grid = coarser_grid(image.geometry, longest_side_mm(image.geometry) / _BLANK_SIDE_VOX)
    values = MaskedVolume(*image).averaged_for(grid).values
    return bool(np.isnan(values).all() or np.nanstd(values) < _MIN_INNER_DEVIATION)


def _match(fixed: Volume, moving: Volume, matrix: FloatArray, num_voxels: int) -> _Match:
    """Compare two images on a grid of at most so many voxels, which covers the smaller one."""
    moving, matrix = without_zoom(moving, matrix)
    if size_mm(moving.geometry) < size_mm(fixed.geometry):
        fixed, moving, matrix = moving, fixed, np.linalg.inv(matrix)
    grid = limited_grid(fixed.geometry, num_voxels)
    images = fixed.on_grid(grid), moving.on_grid(grid, as_transform(matrix))
    is_shared = ~np.isnan(images[0] + images[1])
    # The shifts wrap around, so that the images overlap as much after each.
    shifts_vox = np.meshgrid(
        *(fft.fftfreq(length) * length for length in grid.shape), indexing="ij"
    )
    is_false = np.linalg.norm(shifts_vox, axis=0) > _MIN_FALSE_SHIFT_VOX
    if is_shared.sum() < _MIN_SHARED_VOXELS or not is_false.any():
        return _Match(0, 0, np.zeros(1), 0)
    first, second = (
        fft.rfftn(_unit(edge_directions(np.where(is_shared, values, np.nan))), axes=(1, 2, 3))
        for values in images
    )
    by_shift = fft.irfftn((first.conj() * second).sum(axis=0), grid.shape)
    # A reflection through a point keeps the edges' directions, and conjugates their spectrum.
    turned_over = fft.irfftn((first * second).sum(axis=0), grid.shape)
    overlap = is_shared.sum() / np.isfinite(images[0]).sum()
    return _Match(float(by_shift[0, 0, 0]), overlap, by_shift[is_false], float(turned_over.max()))


def _unit(vectors: FloatArray) -> FloatArray:
    return vectors / (np.linalg.norm(vectors) or 1)
