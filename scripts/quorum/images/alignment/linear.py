"""Improve a linear transform, by ITK's Mattes mutual information.

A transform is a matrix (4, 4) here. For 2D images, both must lie in the plane z = 0; see `planes`.
"""

from collections.abc import Iterable
from typing import Literal, TypeAlias

import numpy as np
import scipy  # Loads its parts on first use.
import SimpleITK as sitk

from quorum.core.arrays import Array, FloatArray
from quorum.images.alignment.matrices import without_zoom
from quorum.images.alignment.volumes import Volume, coarser_grid, longest_side_mm, voxel_size_mm
from quorum.images.geometry import Geometry
from quorum.images.image_files import as_itk

Freedom: TypeAlias = Literal["rigid", "similarity", "affine"]
"""What may change. A `similarity` is a rigid transform with a zoom, and only for 2D images."""

# At each level: the voxels along the smaller image's longest side, how many are sampled, and the
# most iterations.
_LEVELS = ((40, 3000, 80), (80, 6000, 40), (200, 12_000, 30))
# ASSUME: once two images are roughly aligned, what is left scales by at most 2 (choice).
_MAX_SCALE = 2.0
_NUM_BINS = 32
_FIRST_STEP_VOX = 0.5
_LAST_STEP_VOX = 0.02
_STEP_DECAY = 0.75
# ITK gets all lengths in units of this share of the image's side, so that a step of rotation
# matters as much as one of translation. With ITK's own scales, a round head would hardly rotate.
_LEVER_SHARE = 0.15
_SAMPLING_SEED = 1


def refined(
    fixed: Volume, moving: Volume, start: FloatArray, freedom: Freedom, levels: Iterable[int]
) -> FloatArray:
    """Return the best matrix near another; that itself, if none is plausible.

    Args:
        fixed: Values from 0 to 1. Unknown ones don't count.
        moving: The same.
        start: Roughly takes the fixed image's points to the moving one's. It keeps all angles.
        freedom: What may change.
        levels: The resolutions to go through, from 0 for the coarsest to 2 for the finest.
    """
    moving, unzoomed = without_zoom(moving, start)
    matrix = unzoomed
    for level in levels:
        matrix = _optimised(fixed, moving, matrix, freedom, level)
    change = np.linalg.inv(unzoomed) @ matrix
    scales = np.linalg.svd(change[:3, :3], compute_uv=False)
    is_mild = min(scales) > 1 / _MAX_SCALE and max(scales) < _MAX_SCALE
    return start @ change if is_mild and np.linalg.det(change) > 0 else start


def _optimised(
    fixed: Volume, moving: Volume, start: FloatArray, freedom: Freedom, level: int
) -> FloatArray:
    """Return the nearest optimum at one resolution, or the start if the images drift apart."""
    length_vox, num_samples, max_iterations = _LEVELS[level]
    length_mm = min(longest_side_mm(image.geometry) for image in (fixed, moving))
    unit_mm = _LEVER_SHARE * length_mm
    fixed, moving = (
        image.averaged_for(coarser_grid(image.geometry, length_mm / length_vox))
        for image in (fixed, moving)
    )
    voxel_size = voxel_size_mm(fixed.geometry) / unit_mm
    method = sitk.ImageRegistrationMethod()
    # Several threads would add up the metric in a changing order.
    method.SetNumberOfWorkUnits(1)
    method.SetMetricAsMattesMutualInformation(_NUM_BINS)
    method.SetMetricSamplingStrategy(method.RANDOM)
    # Only the samples in the overlap count, so a larger fixed image needs more.
    num_shared = max(min(int(np.isfinite(image.values).sum()) for image in (fixed, moving)), 1)
    method.SetMetricSamplingPercentage(min(1.0, num_samples / num_shared), _SAMPLING_SEED)
    method.SetMetricUseFixedImageGradientFilter(False)
    method.SetMetricUseMovingImageGradientFilter(False)
    for image, set_mask in (
        (fixed, method.SetMetricFixedMask),
        (moving, method.SetMetricMovingMask),
    ):
        if np.isnan(image.values).any():
            set_mask(_in_units(np.isfinite(image.values), image.geometry, unit_mm))
    method.SetInterpolator(sitk.sitkLinear)
    method.SetOptimizerAsRegularStepGradientDescent(
        _FIRST_STEP_VOX * voxel_size,
        _LAST_STEP_VOX * voxel_size,
        max_iterations,
        _STEP_DECAY,
        gradientMagnitudeTolerance=0,
    )
    transform = _parametrised(start, freedom, fixed.geometry, unit_mm)
    method.SetInitialTransform(transform)
    images = (
        _in_units(_continued(each.values), each.geometry, unit_mm) for each in (fixed, moving)
    )
    try:
        method.Execute(*images)
    except RuntimeError:
        # This is ITK's only way to say that no sample lies in the moving image.
        return start
    num_axes = transform.GetDimension()
    matrix = np.eye(4)
    matrix[:num_axes, :num_axes] = np.reshape(transform.GetMatrix(), (num_axes, -1))
    matrix[:num_axes, 3] = np.multiply(transform.TransformPoint([0.0] * num_axes), unit_mm)
    return matrix


def _parametrised(
    matrix: FloatArray, freedom: Freedom, grid: Geometry, unit_mm: float
) -> sitk.Transform:
    """Return a matrix as a transform that rotates about the middle of the fixed image's grid."""
    num_axes = 2 if grid.shape[0] == 1 else 3
    if freedom == "affine":
        transform = sitk.AffineTransform(num_axes)
    elif freedom == "similarity":
        transform = sitk.Similarity2DTransform()
    else:
        transform = sitk.Euler2DTransform() if num_axes == 2 else sitk.Euler3DTransform()
    axes = slice(num_axes)
    center_mm = grid.center_lps_mm
    shift_mm = matrix[:3] @ [*center_mm, 1] - center_mm
    transform.SetCenter((center_mm[axes] / unit_mm).tolist())
    transform.SetMatrix(matrix[axes, axes].ravel().tolist())
    transform.SetTranslation((shift_mm[axes] / unit_mm).tolist())
    return transform


def _continued(values: FloatArray) -> FloatArray:
    """Return an image whose unknown voxels repeat a known neighbour, so that they form no edge."""
    is_unknown = np.isnan(values)
    if not is_unknown.any():
        return values
    known = np.nan_to_num(values)
    return np.where(is_unknown, scipy.ndimage.maximum_filter(known, 5), known)


def _in_units(values: Array, geometry: Geometry, unit_mm: float) -> sitk.Image:
    image = as_itk(*Volume(values, geometry).enlarged(1 / unit_mm))
    return image[:, :, 0] if geometry.shape[0] == 1 else image
