"""Find a smooth deformation, from coarse to fine.

The displacements lie on a grid of control points. Adam maximises how well the two images correlate
within small windows (Avants 2008, doi 10.1016/j.media.2007.06.004), less the field's roughness. For
two modalities, the moving image first gets the fixed one's contrast (Guimond 2001, doi
10.1109/42.906425).
"""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import SimpleITK as sitk

from quorum.core.arrays import FloatArray
from quorum.images.alignment.interpolation import DisplacedVoxels
from quorum.images.alignment.volumes import Volume, coarser_grid, voxel_size_mm
from quorum.images.geometry import Geometry, GridAxis
from quorum.images.image_files import as_itk
from quorum.images.resampling import grid_weights, interpolator, resample_all

# ASSUME: these settings of the deformation suit any pair of images (tuned on some ACDC training
# patients, and on two of LGG's). Lengths count each level's own voxels.
_STEPS_BY_COARSENESS = {8: 20, 4: 40, 2: 30, 1: 15}
_CONTROL_SPACING_VOX = 2
_WINDOW_SIGMA_VOX = 4.0
_UPDATE_SIGMA_VOX = 2.4
_FIRST_STEP_VOX = 0.8
_ROUGHNESS_WEIGHT = 0.7
_LABELS_WEIGHT = 20.0
_TRUST = 0.9
"""A window's loss is log(1 - trust * correlation²) / trust, so that good matches pull harder."""
_NOISE_VARIANCE = 3e-4
"""Of values from 0 to 1. A window that varies less than this hardly pulls."""

_MIN_LEVEL_LENGTH_VOX = 12
_MIN_KERNEL_WEIGHT = 0.01
_ADAM_BETAS = (0.9, 0.999)
# Adam would otherwise blow up the rounding errors of images that match already.
_ADAM_EPSILON = 1e-3
_MIN_KNOWN_SHARE = 1e-3
_NUM_BINS = 32


class Guide(NamedTuple):
    """Label maps of both images, whose equal labels are to overlap."""

    fixed: Volume
    moving: Volume


class Deformation(NamedTuple):
    """Where each point of a grid in the fixed image moves.

    Attributes:
        shifts_mm: (axis, z, y, x), along those of the grid's axes that have more than one voxel.
        grid: The control points. Between them, the shifts are interpolated linearly.
    """

    shifts_mm: FloatArray
    grid: Geometry

    @property
    def vectors_mm(self) -> FloatArray:
        """The shifts in LPS, (z, y, x, 3)."""
        directions = np.array([self.grid.vector(axis) for axis in _long_axes(self.grid)])
        vectors_mm: FloatArray = np.moveaxis(self.shifts_mm, 0, -1) @ directions
        return vectors_mm

    def in_coordinates(self, matrix: FloatArray) -> Deformation:
        """Return the same deformation in other coordinates, in which the grid stays rectangular.

        Args:
            matrix: (4, 4), takes a point to its new coordinates.
        """
        axes_xyz = matrix[:3, :3] @ self.grid.direction
        scales = np.linalg.norm(axes_xyz, axis=0)[::-1]
        grid = Geometry.regular(
            self.grid.shape,
            (scales * self.grid.spacing_mm).tolist(),
            matrix[:3] @ [*self.grid.index_to_lps((0, 0, 0)), 1],
            axes_xyz / scales[::-1],
        )
        return Deformation(self.shifts_mm * scales[_long_axes(grid), None, None, None], grid)

    def followed_by(self, linear: sitk.Transform) -> sitk.Transform:
        """Return the transform that deforms a point, and then applies a linear transform to it."""
        field = as_itk(self.vectors_mm, self.grid)
        # A composite applies its last transform first.
        return sitk.CompositeTransform([linear, sitk.DisplacementFieldTransform(field)])

    def jacobian_determinants(self) -> FloatArray:
        """Return the change of volume (z, y, x) at each control point; it folds if that is <= 0."""
        axes = _long_axes(self.grid)
        spacing_mm = [self.grid.spacing_mm[axis] for axis in axes]
        slopes = [np.gradient(shift_mm, *spacing_mm, axis=axes) for shift_mm in self.shifts_mm]
        determinants: FloatArray = np.linalg.det(
            np.moveaxis(np.array(slopes), (0, 1), (-2, -1)) + np.eye(len(axes))
        )
        return determinants


def deform(
    fixed: Volume,
    moving: Volume,
    linear: sitk.Transform,
    grid: Geometry,
    guide: Guide | None = None,
) -> Deformation:
    """Return the deformation that is left to do after a linear transform.

    Args:
        fixed: Values from 0 to 1. Where either image is unknown, the field continues smoothly.
        moving: The same.
        linear: Roughly takes the fixed image's points to the moving one's.
        grid: The finest grid on which the images are compared. It covers the fixed image.
        guide: Masks that count besides the images.
    """
    deformation = None
    for coarseness, num_steps in _STEPS_BY_COARSENESS.items():
        level_grid = coarser_grid(grid, coarseness * voxel_size_mm(grid))
        if coarseness == 1 or max(level_grid.shape) >= _MIN_LEVEL_LENGTH_VOX:
            level = _Level(fixed, moving, linear, level_grid, guide)
            deformation = level.refine(deformation, num_steps)
    assert deformation is not None
    return deformation


class _Filter:
    """A separable linear map between arrays (.., z, y, x), given as a matrix for each axis."""

    def __init__(self, weights: Sequence[FloatArray]) -> None:
        self.apply = interpolator(weights)
        self.backpropagate = interpolator([matrix.T for matrix in weights])


class _Level:
    """The loss at one resolution, and its minimisation. The arguments are those of `deform`."""

    def __init__(
        self,
        fixed: Volume,
        moving: Volume,
        linear: sitk.Transform,
        grid: Geometry,
        guide: Guide | None,
    ) -> None:
        self._fixed = fixed.on_grid(grid)
        self._moving = moving.on_grid(grid, linear)
        self._labels = guide and (
            guide.fixed.labels_on_grid(grid),
            guide.moving.labels_on_grid(grid, linear),
        )
        self._axes = _long_axes(grid)
        self._spacing_mm = np.array(grid.spacing_mm, np.float32)[self._axes, None, None, None]
        self._voxel_mm = voxel_size_mm(grid)
        self._control = coarser_grid(grid, _CONTROL_SPACING_VOX * self._voxel_mm)
        self._voxels_per_point = self._fixed.size / float(np.prod(self._control.shape))
        self._upsampling = _Filter(grid_weights(self._control, grid))
        self._smoothing = _Filter(self._gaussians(_UPDATE_SIGMA_VOX))
        pairs = zip(
            self._gaussians(_WINDOW_SIGMA_VOX), grid_weights(grid, self._control), strict=True
        )
        self._window = _Filter([blur @ downsampling for blur, downsampling in pairs])

    def refine(self, start: Deformation | None, num_steps: int) -> Deformation:
        """Return a coarser deformation after some smoothed steps of Adam, which shrink to 0."""
        shifts_mm = np.zeros((len(self._axes), *self._control.shape), np.float32)
        if start:
            shifts_mm += resample_all(start.shifts_mm, start.grid, self._control)
        self._translate_contrast(shifts_mm)
        mean, mean_square = np.zeros_like(shifts_mm), np.zeros_like(shifts_mm)
        beta_1, beta_2 = _ADAM_BETAS
        for step in range(1, num_steps + 1):
            gradient = self._smoothing.backpropagate(self._gradient(shifts_mm)) * self._voxel_mm
            mean += (1 - beta_1) * (gradient - mean)
            mean_square += (1 - beta_2) * (gradient**2 - mean_square)
            deviation = np.sqrt(mean_square / (1 - beta_2**step)) + _ADAM_EPSILON
            step_mm = _FIRST_STEP_VOX * self._voxel_mm * (1 - (step - 1) / num_steps)
            shifts_mm -= self._smoothing.apply(step_mm / (1 - beta_1**step) * mean / deviation)
        return Deformation(shifts_mm, self._control)

    def _displace(self, shifts_mm: FloatArray) -> DisplacedVoxels:
        return DisplacedVoxels(self._upsampling.apply(shifts_mm / self._spacing_mm), self._axes)

    def _translate_contrast(self, shifts_mm: FloatArray) -> None:
        """Replace each moving value by the mean of the fixed values that lie where it does."""
        points = self._displace(shifts_mm)
        warped, _ = points.interpolate(points.corners(self._moving))
        is_known = ~np.isnan(warped + self._fixed)
        bins = np.rint(warped[is_known] * (_NUM_BINS - 1)).astype(int)
        counts = np.bincount(bins)
        filled = np.flatnonzero(counts)
        if len(filled) > 1:
            means = np.bincount(bins, self._fixed[is_known])[filled] / counts[filled]
            translated = np.interp(self._moving, filled / (_NUM_BINS - 1), means)
            self._moving = translated.astype(np.float32)

    def _gradient(self, shifts_mm: FloatArray) -> FloatArray:
        """Return the gradient of the loss [1/mm], which is a sum over the control points."""
        points = self._displace(shifts_mm)
        by_voxel = self._correlation_gradient(points)
        if self._labels:
            by_voxel += _LABELS_WEIGHT * _overlap_gradient(points, *self._labels)
        by_point = self._upsampling.backpropagate(by_voxel) / self._voxels_per_point
        gradient: FloatArray = by_point / self._spacing_mm
        return gradient + _ROUGHNESS_WEIGHT * self._roughness_gradient(shifts_mm)

    def _correlation_gradient(self, points: DisplacedVoxels) -> FloatArray:
        """Return the gradient (axis, z, y, x) of the windows' losses."""
        warped, slopes = points.interpolate(points.corners(self._moving))
        is_known = ~np.isnan(warped + self._fixed)
        warped, fixed = np.where(is_known, warped, 0), np.where(is_known, self._fixed, 0)
        known_share = self._window.apply(is_known).clip(min=_MIN_KNOWN_SHARE)

        def local_mean(values: FloatArray) -> FloatArray:
            mean: FloatArray = self._window.apply(values) / known_share
            return mean

        fixed_mean, warped_mean = local_mean(fixed), local_mean(warped)
        fixed_variance = local_mean(fixed * fixed) - fixed_mean**2 + _NOISE_VARIANCE
        warped_variance = local_mean(warped * warped) - warped_mean**2 + _NOISE_VARIANCE
        covariance = local_mean(fixed * warped) - fixed_mean * warped_mean
        # In a window, the derivative by a warped value is linear in both images' values there.
        unexplained = fixed_variance * warped_variance - _TRUST * covariance**2
        fixed_factor = -2 * self._voxels_per_point * covariance / unexplained
        warped_factor = -fixed_factor * covariance / warped_variance
        offset = -fixed_factor * fixed_mean - warped_factor * warped_mean
        spread = self._window.backpropagate
        derivative = spread(fixed_factor) * fixed + spread(warped_factor) * warped + spread(offset)
        return np.stack([np.where(is_known, derivative * slope, 0) for slope in slopes])

    def _roughness_gradient(self, shifts_mm: FloatArray) -> FloatArray:
        """Return the gradient of the field's squared first derivatives."""
        gradient = np.zeros_like(shifts_mm)
        for axis in self._axes:
            along = np.moveaxis(shifts_mm, axis + 1, 0)
            pull = (along[1:] - along[:-1]) * (2 / self._control.spacing_mm[axis] ** 2)
            total = np.moveaxis(gradient, axis + 1, 0)
            total[1:] += pull
            total[:-1] -= pull
        return gradient

    def _gaussians(self, sigma_vox: float) -> list[FloatArray]:
        return [_gaussian(axis, sigma_vox * self._voxel_mm) for axis in self._control.axes]


def _overlap_gradient(
    points: DisplacedVoxels, fixed_labels: FloatArray, moving_labels: FloatArray
) -> FloatArray:
    """Return the gradient (axis, z, y, x) of the squared share of other labels at each point.

    Only the mask of a voxel's own label is interpolated, so many labels take no longer than one.
    """
    differ = [(each != fixed_labels).astype(np.float32) for each in points.corners(moving_labels)]
    share, slopes = points.interpolate(differ)
    return np.stack([2 * share * slope for slope in slopes])


def _gaussian(axis: GridAxis, sigma_mm: float) -> FloatArray:
    """Return the matrix that blurs along an axis."""
    weights = np.exp(-0.5 * ((axis.centers_mm[:, None] - axis.centers_mm) / sigma_mm) ** 2)
    weights[weights < _MIN_KERNEL_WEIGHT] = 0
    normalised: FloatArray = weights / weights.sum(axis=1, keepdims=True)
    return normalised


def _long_axes(grid: Geometry) -> list[int]:
    return [axis for axis, length in enumerate(grid.shape) if length > 1]
