"""Make a crop of a scan look like that of another patient, or of another scanner."""

from typing import NamedTuple

import numpy as np
import torch
from scipy import ndimage
from scipy.spatial.transform import Rotation
from torch.nn import functional

from quorum.core.arrays import BoolArray, FloatArray
from quorum.data.datasets import TISSUE_HU
from quorum.learning.networks.blocks import warping

# ASSUME: half of the crops are rotated, by about 20 degrees around z and 9 around y and x, and
# stretched by up to 20 % (choice).
_WARPED_SHARE = 0.5
_ROTATION_SIGMA_RAD = (0.35, 0.15, 0.15)
_MAX_STRETCH = 0.2
# On average, linear interpolation blurs as much as this weight of `_blur`: its kernel has a
# variance of 1 / 6 voxels squared, and the mean of three voxels has 2 / 3.
_INTERPOLATION_BLUR = 0.25

# ASSUME: scanners differ by this much, and every fifth has slices of up to 5 voxels (choice).
_BLUR_RANGE = (-0.5, 0.5)
_MAX_NOISE_HU = 35.0
_THICK_SLICES_SHARE = 0.2
_THICK_SLICES_SIGMA_VOX = (0.6, 1.6)

# ASSUME: lungs lose up to 15 % of their air, and twice that in places. To widen vessels, each
# voxel's share of air (1 at -860 HU) is raised to a power above 1 (choice).
_HAZE_RANGE = (-0.06, 0.15)
_AIR_POWER_RANGE = (0.8, 1.4)
_LUNG_HU = -860.0


class LabelledCrop(NamedTuple):
    """A crop of a scan with its nodules."""

    image_hu: FloatArray
    """float32 (z, y, x)."""
    is_valid: BoolArray
    """Which voxels count: (z, y, x)."""
    boxes: FloatArray
    """The nodules in voxels of the crop, (n, 6), padded with nan."""


def vary_density(image_hu: FloatArray, rng: np.random.Generator) -> FloatArray:
    """Return an image with patches of denser or clearer lung, and wider or thinner vessels.

    The image and the result are (z, y, x) [HU].
    """
    # Each voxel's share of air: 0 in soft tissue, 1 in typical lung.
    air = ((TISSUE_HU - image_hu) / (TISSUE_HU - _LUNG_HU)).clip(min=0)
    # Haze is the share of the air that is lost: random at 3 x 3 x 3 points, and smooth between.
    coarse_haze = rng.uniform(*_HAZE_RANGE) * rng.uniform(0, 2, (1, 1, 3, 3, 3))
    haze = functional.interpolate(
        torch.from_numpy(coarse_haze).float(), image_hu.shape, mode="trilinear", align_corners=True
    )
    # The power leaves 0 and 1 alone and shifts what lies between, such as the edges of vessels.
    remaining_air = air ** rng.uniform(*_AIR_POWER_RANGE) * (1 - haze[0, 0].numpy())
    varied: FloatArray = image_hu + (TISSUE_HU - _LUNG_HU) * (air - remaining_air)
    return varied


def vary_acquisition(crop: LabelledCrop, rng: np.random.Generator) -> LabelledCrop:
    """Return a crop in another pose, and with another sharpness, slice thickness and noise."""
    _, height, width = crop.image_hu.shape
    if height == width and rng.random() < 0.5:
        crop = _swap_y_and_x(crop)
    blur_weight = rng.uniform(*_BLUR_RANGE)
    if rng.random() < _WARPED_SHARE:
        crop = warp(crop, _random_matrix(rng))
        blur_weight -= _INTERPOLATION_BLUR
    image_hu = _blur(crop.image_hu, blur_weight)
    if rng.random() < _THICK_SLICES_SHARE:
        sigma_vox = rng.uniform(*_THICK_SLICES_SIGMA_VOX)
        image_hu = ndimage.gaussian_filter1d(image_hu, sigma_vox, axis=0)
    noise_hu = rng.uniform(0, _MAX_NOISE_HU) * rng.standard_normal(image_hu.shape, np.float32)
    return crop._replace(image_hu=image_hu + noise_hu)


def warp(crop: LabelledCrop, matrix: FloatArray) -> LabelledCrop:
    """Return a crop that is mapped linearly about its middle, with its nodules moved along.

    What would come from beyond the crop is its mirror image, and isn't valid.

    Args:
        crop: The crop.
        matrix: (3, 3), along z, y and x. It maps a new position to the old one.
    """
    half_sides = np.array(crop.image_hu.shape) / 2
    coordinates = warping.voxel_coordinates(crop.image_hu.shape)
    sources = warping.affine_sources(coordinates, torch.from_numpy(matrix).float()[None])
    image_hu = torch.from_numpy(crop.image_hu)[None, None]
    image_hu = warping.warp(image_hu, sources, padding="reflection")
    is_valid = torch.from_numpy(crop.is_valid)[None, None]
    is_valid = warping.warp(is_valid, sources, mode="nearest", padding="zeros")

    low = crop.boxes[:, :3]
    high = crop.boxes[:, 3:]
    centers = ((low + high) / 2 - half_sides) @ np.linalg.inv(matrix).T + half_sides
    radii = (high - low) / 2 / np.cbrt(np.linalg.det(matrix))
    boxes = np.hstack([centers - radii, centers + radii])
    return LabelledCrop(image_hu[0, 0].numpy(), is_valid[0, 0].numpy() > 0, boxes)


def _swap_y_and_x(crop: LabelledCrop) -> LabelledCrop:
    boxes = crop.boxes[:, [0, 2, 1, 3, 5, 4]]
    return LabelledCrop(crop.image_hu.swapaxes(1, 2), crop.is_valid.swapaxes(1, 2), boxes)


def _random_matrix(rng: np.random.Generator) -> FloatArray:
    """Return a random rotation and stretch: (3, 3), along z, y and x."""
    tilt = Rotation.from_rotvec(rng.normal(0, _ROTATION_SIGMA_RAD))
    stretch_by_axis = rng.uniform(1 - _MAX_STRETCH, 1 + _MAX_STRETCH, 3)
    matrix: FloatArray = tilt.as_matrix() @ np.diag(stretch_by_axis)
    return matrix


def _blur(image_hu: FloatArray, weight: float) -> FloatArray:
    """Move each voxel towards the mean of its neighbourhood; a negative weight sharpens."""
    local_mean_hu = ndimage.uniform_filter(image_hu, 3, mode="nearest")
    blurred_hu: FloatArray = image_hu + weight * (local_mean_hu - image_hu)
    return blurred_hu
