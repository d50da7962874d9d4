"""Find a rigid or affine transform, by ITK's Mattes mutual information.

A transform is a matrix (4, 4) here. For 2D images, both must lie in the plane z = 0; see `planes`.
"""

import math

import numpy as np
import scipy  # Loads its parts on first use.
import SimpleITK as sitk

from quorum.core.arrays import FloatArray
from quorum.images.alignment.similarity import similarity
from quorum.images.alignment.template_matching import best_shift_mm
from quorum.images.alignment.volumes import (
    Volume,
    coarser_grid,
    upright_grid,
    voxel_size_mm,
)
from quorum.images.geometry import Geometry
from quorum.images.image_files import as_itk

MIN_OVERLAP = 0.1
"""The share of the smaller image that must lie in the other."""

# ASSUME: an affine transform between two images of the same anatomy scales by at most 2 (choice).
_MAX_SCALE = 2.0
# At each level: the voxels along the smaller image's longest side, how many are sampled, and the
# most iterations.
_LEVELS = ((40, 3000, 80), (80, 6000, 40), (200, 12_000, 30))
_NUM_BINS = 32
_FIRST_STEP_VOX = 0.5
_LAST_STEP_VOX = 0.02
_STEP_DECAY = 0.75
# ITK gets all lengths in units of this share of the image's side, so that a step of rotation
# matters as much as one of translation. With ITK's own scales, a round head would hardly rotate.
_LEVER_SHARE = 0.15
_SAMPLING_SEED = 1
_MAX_SEARCHED_SHIFTS = 200_000
_MIN_EDGE_DEVIATION = 1e-3
_MIN_START_DISTANCE_VOX = 2
# A photograph or a section may lie at any angle. A volume's header says where the head is.
_NUM_ANGLES_2D = 8
_MIN_ZOOM_DIFFERENCE = 0.1


class LinearRegistration:
    """Finds matrices that take the points of one image to those of another.

    Args:
        fixed: Values from 0 to 1.
        moving: The same. It needn't overlap `fixed` by their headers.
    """

    def __init__(self, fixed: Volume, moving: Volume) -> None:
        self._num_axes = 2 if fixed.geometry.shape[0] == 1 else 3
        length_mm = min(_longest_side_mm(image.geometry) for image in (fixed, moving))
        self._unit_mm = _LEVER_SHARE * length_mm
        self._levels = [
            (_shrunk(fixed, length_mm / length_vox), _shrunk(moving, length_mm / length_vox))
            for length_vox, _, _ in _LEVELS
        ]

    def rigid(self) -> FloatArray:
        """Return the best rotation and shift."""
        candidates = [self._optimise(start, 0, is_rigid=True) for start in self._starts()]
        matrix = max(candidates, key=self._score)
        for level in range(1, len(_LEVELS)):
            matrix = self._optimise(matrix, level, is_rigid=True)
        return matrix

    def affine(self, rigid: FloatArray) -> FloatArray:
        """Return the best affine transform, given the best rigid one."""
        starts = [rigid]
        fixed, moving = (image.geometry for image in self._levels[0])
        zoom = _longest_side_mm(moving) / _longest_side_mm(fixed)
        if self._num_axes == 2 and not math.isclose(zoom, 1, rel_tol=_MIN_ZOOM_DIFFERENCE):
            # Most 2D images state no pixel size, so the larger may only have a finer resolution.
            scaling = np.diag([zoom, zoom, 1])
            starts.append(_matrix(scaling, moving.center_lps_mm - scaling @ fixed.center_lps_mm))
        return max(map(self._affine_near, starts), key=self._score)

    def _affine_near(self, start: FloatArray) -> FloatArray:
        """Return the best affine transform near another; that itself, if none is plausible."""
        matrix = start
        for level in range(len(_LEVELS)):
            matrix = self._optimise(matrix, level, is_rigid=False)
        change = (matrix @ np.linalg.inv(start))[:3, :3]
        scales = np.linalg.svd(change, compute_uv=False)
        is_mild = min(scales) > 1 / _MAX_SCALE and max(scales) < _MAX_SCALE
        return matrix if is_mild and np.linalg.det(change) > 0 else start

    def _starts(self) -> list[FloatArray]:
        """Return the headers' position, and those where the edges or the centres of mass match."""
        fixed, moving = self._levels[0]
        fixed_mm, moving_mm = _center_of_mass_mm(fixed), _center_of_mass_mm(moving)
        min_distance_mm = _MIN_START_DISTANCE_VOX * voxel_size_mm(fixed.geometry)
        shifts_mm: list[FloatArray] = [np.zeros(3)]
        for shift_mm in (_shift_of_edges_mm(fixed, moving), moving_mm - fixed_mm):
            if min(math.dist(shift_mm, other) for other in shifts_mm) > min_distance_mm:
                shifts_mm.append(shift_mm)
        starts = [_matrix(np.eye(3), shift_mm) for shift_mm in shifts_mm]
        for number in range(1, _NUM_ANGLES_2D if self._num_axes == 2 else 0):
            angle = 2 * math.pi * number / _NUM_ANGLES_2D
            rotation = scipy.spatial.transform.Rotation.from_euler("z", angle).as_matrix()
            starts.append(_matrix(rotation, moving_mm - rotation @ fixed_mm))
        return starts

    def _score(self, matrix: FloatArray) -> float:
        """Return the mutual information, less for a small overlap, which may match by chance."""
        match = similarity(*self._levels[1], as_transform(matrix))
        return (
            match.mutual_information * math.sqrt(match.overlap)
            if match.overlap >= MIN_OVERLAP
            else 0.0
        )

    def _optimise(self, start: FloatArray, level: int, *, is_rigid: bool) -> FloatArray:
        """Return the nearest optimum at one resolution, or the start if the images drift apart."""
        fixed, moving = self._levels[level]
        _, num_samples, max_iterations = _LEVELS[level]
        transform = self._parametrised(start, is_rigid=is_rigid)
        voxel_size = voxel_size_mm(fixed.geometry) / self._unit_mm
        method = sitk.ImageRegistrationMethod()
        # Several threads would add up the metric in a changing order.
        method.SetNumberOfWorkUnits(1)
        method.SetMetricAsMattesMutualInformation(_NUM_BINS)
        method.SetMetricSamplingStrategy(method.RANDOM)
        # Only the samples in the overlap count, so a larger fixed image needs more.
        num_shared = min(fixed.values.size, moving.values.size)
        method.SetMetricSamplingPercentage(min(1.0, num_samples / num_shared), _SAMPLING_SEED)
        method.SetMetricUseFixedImageGradientFilter(False)
        method.SetMetricUseMovingImageGradientFilter(False)
        method.SetInterpolator(sitk.sitkLinear)
        method.SetOptimizerAsRegularStepGradientDescent(
            _FIRST_STEP_VOX * voxel_size,
            _LAST_STEP_VOX * voxel_size,
            max_iterations,
            _STEP_DECAY,
            gradientMagnitudeTolerance=0,
        )
        method.SetInitialTransform(transform)
        try:
            method.Execute(self._as_itk(fixed), self._as_itk(moving))
        except RuntimeError:
            # This is ITK's only way to say that no sample lies in the moving image.
            return start
        axes = slice(self._num_axes)
        matrix = np.eye(4)
        matrix[axes, axes] = np.reshape(transform.GetMatrix(), (self._num_axes, -1))
        matrix[axes, 3] = np.multiply(
            transform.TransformPoint([0.0] * self._num_axes), self._unit_mm
        )
        return matrix

    def _parametrised(self, matrix: FloatArray, *, is_rigid: bool) -> sitk.Transform:
        """Return a matrix as a transform that rotates about the middle of the fixed image."""
        axes = slice(self._num_axes)
        if not is_rigid:
            transform = sitk.AffineTransform(self._num_axes)
        else:
            transform = sitk.Euler2DTransform() if self._num_axes == 2 else sitk.Euler3DTransform()
        center_mm = self._levels[0][0].geometry.center_lps_mm
        shift_mm = matrix[:3] @ [*center_mm, 1] - center_mm
        transform.SetCenter((center_mm[axes] / self._unit_mm).tolist())
        transform.SetMatrix(matrix[axes, axes].ravel().tolist())
        transform.SetTranslation((shift_mm[axes] / self._unit_mm).tolist())
        return transform

    def _as_itk(self, volume: Volume) -> sitk.Image:
        image = as_itk(np.nan_to_num(volume.values), volume.geometry)
        image.SetSpacing(np.divide(image.GetSpacing(), self._unit_mm))
        image.SetOrigin(np.divide(image.GetOrigin(), self._unit_mm))
        return image[:, :, 0] if self._num_axes == 2 else image


def as_transform(matrix: FloatArray) -> sitk.Transform:
    """Return a matrix (4, 4) as a transform of ITK."""
    return sitk.AffineTransform(matrix[:3, :3].ravel().tolist(), matrix[:3, 3].tolist())


def _matrix(linear_part: FloatArray, shift_mm: FloatArray) -> FloatArray:
    return np.vstack([np.column_stack([linear_part, shift_mm]), [0, 0, 0, 1]])


def _longest_side_mm(grid: Geometry) -> float:
    return max(len(axis) * axis.spacing_mm for axis in grid.axes if len(axis) > 1)


def _shrunk(volume: Volume, spacing_mm: float) -> Volume:
    return volume.averaged_for(coarser_grid(volume.geometry, spacing_mm))


def _center_of_mass_mm(volume: Volume) -> FloatArray:
    return volume.geometry.index_to_lps(scipy.ndimage.center_of_mass(np.nan_to_num(volume.values)))


def _shift_of_edges_mm(fixed: Volume, moving: Volume) -> FloatArray:
    """Return the shift at which two images' edges match best, which they do in any modality."""
    spacing_mm = voxel_size_mm(fixed.geometry)
    while True:
        grids = [upright_grid(image.geometry, spacing_mm) for image in (fixed, moving)]
        if math.prod(np.add(grids[0].shape, grids[1].shape)) <= _MAX_SEARCHED_SHIFTS:
            break
        spacing_mm *= 1.2
    edges = [_edges(image, grid) for image, grid in zip((fixed, moving), grids, strict=True)]
    return best_shift_mm(*edges, min_deviation=_MIN_EDGE_DEVIATION)


def _edges(volume: Volume, grid: Geometry) -> Volume:
    values = volume.on_grid(grid)
    slopes = [np.gradient(values, axis=axis) for axis in range(3) if grid.shape[axis] > 1]
    return Volume(np.linalg.norm(slopes, axis=0), grid)
