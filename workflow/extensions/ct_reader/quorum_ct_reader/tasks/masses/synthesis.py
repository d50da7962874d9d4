"""Synthesize masses in a crop of real lungs, so that they look like real tissue.

A network readily learns the artefacts of synthesis. So density, texture and edge vary widely,
and noise, blur and sharpening come after the synthesis, for the whole crop alike.

All images are float32 (z, y, x) on the CPU, on the network's grid.
"""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import torch
from scipy import ndimage
from torch import Tensor
from torch.nn import functional

from quorum.chest.lungs import AIR_HU
from quorum.core.arrays import Array, BoolArray
from quorum.learning.networks.blocks.warping import affine_sources, voxel_coordinates, warp
from quorum_ct_reader.tasks.masses.segmentation import COARSENING, coarsen

# ASSUME: a crop has up to two masses, of 16 to 96 mm (log-uniform) and -50 to 100 HU. They only
# replace lung, so one at the wall, the hilum or the mediastinum merges with these (choice).
_MAX_MASSES = 2
_RADIUS_RANGE_MM = (8.0, 48.0)
_DENSITY_RANGE_HU = (-50.0, 100.0)
_MAX_TEXTURE_HU = 45.0
_EDGE_WIDTH_RANGE_MM = (2.8, 10.4)
# Standard deviations, relative to the radius: of a mass's axes, its lobes, and its small bumps.
_ELONGATION = 0.18
_LOBULATION = 0.14
_ROUGHNESS_RANGE = (0.05, 0.25)

# ASSUME: lungs are rotated by about 6 degrees and stretched by up to 20 %. They lose up to a fifth
# of their air, and more in places (choice).
_ROTATION_SIGMA_RAD = 0.08
_STRETCH_RANGE = (0.8, 1.2)
_CENTER_SIGMA_VOX = 4.0
_HAZE_RANGE = (-0.05, 0.2)
_LOCAL_HAZE = 0.06
_HAZE_LIMITS = (-0.1, 0.5)
_TISSUE_HU = 40.0

# ASSUME: scanners and contrast agents differ by this much (choice). Negative blur sharpens.
_SOFT_TISSUE_ABOVE_HU = -200.0
_MAX_TISSUE_VARIATION_HU = 40.0
_BLUR_RANGE = (-0.8, 0.6)
_THICK_SLICES_SHARE = 0.2
_OFFSET_SIGMA_HU = 15.0
_MAX_NOISE_HU = 20.0

# Closing by so many of the scan's voxels includes the vessels in the lungs, but not the hila.
_VESSEL_VOX = 3
_BONE_HU = 150
# A mass is centred in a voxel with at least this share of lung.
_MIN_CENTER_SHARE = 0.3


class Background(NamedTuple):
    """Real lungs that receive synthetic masses: a scan, or a crop of one."""

    image_hu: Tensor
    lung_share: Tensor
    """The share of each voxel that is aerated lung or its vessels."""
    is_known: Tensor
    """The share of each voxel that is known to hold no real lesion."""


class SyntheticCrop(NamedTuple):
    """A crop with synthetic masses."""

    image_hu: Tensor
    mass_share: Tensor
    """The share of each voxel that a mass fills."""
    is_known: Tensor
    """Whether each voxel counts, as bool: a real lesion is neither a target nor background."""


def make_background(image_hu: Array, lungs: BoolArray, is_known: BoolArray) -> Background:
    """Return a scan on the network's coarser grid, with where masses may be placed.

    That is the aerated lung with its vessels and a rim of one voxel, but no bone.

    Args:
        image_hu: The scan on its own grid, (z, y, x), as are the masks.
        lungs: The lungs' convex hulls.
        is_known: The voxels that hold no real lesion.
    """
    # Closing the air takes in the vessels. The margin keeps it from eroding the scan's borders.
    margin = _VESSEL_VOX + 1
    padded_air = np.pad(lungs & (image_hu < AIR_HU), margin)
    closed = ndimage.binary_closing(padded_air, iterations=_VESSEL_VOX)
    with_vessels = closed[margin:-margin, margin:-margin, margin:-margin]
    is_allowed = ndimage.binary_dilation(with_vessels) & (image_hu < _BONE_HU)
    masks = torch.from_numpy(np.stack([is_allowed, is_known])).float()
    lung_share, known_share = functional.avg_pool3d(masks, COARSENING)
    coarse_hu = coarsen(torch.from_numpy(image_hu).float()[None, None])[0, 0]
    return Background(coarse_hu, lung_share, known_share)


def synthesize_crop(
    scan: Background, crop_vox: Sequence[int], spacing_mm: float, rng: np.random.Generator
) -> SyntheticCrop:
    """Return a random crop of a scan's lungs with new masses; a third of the crops have none.

    Args:
        scan: The result of `make_background`.
        crop_vox: The crop's size along z, y and x.
        spacing_mm: The edge length of the network's voxels.
        rng: Makes all choices.
    """
    crop = _random_crop(scan, crop_vox, rng)
    image_hu = _add_haze(crop, rng)
    mass_share = torch.zeros_like(image_hu)
    centers_vox = torch.nonzero(crop.lung_share > _MIN_CENTER_SHARE)
    num_masses = rng.integers(_MAX_MASSES + 1) if len(centers_vox) else 0
    for _ in range(num_masses):
        center_vox = centers_vox[rng.integers(len(centers_vox))]
        blob = _random_blob(center_vox, crop_vox, spacing_mm, rng)
        # A voxel on the lung's border is filled too, or a dark line would give the mass away.
        share = blob * (2 * crop.lung_share).clamp(max=1)
        image_hu = image_hu + share * (_random_tissue(crop_vox, rng) - image_hu).clamp(min=0)
        mass_share = torch.maximum(mass_share, share)
    return SyntheticCrop(_vary_scanner(image_hu, rng), mass_share, crop.is_known > 0.5)


def _random_crop(scan: Background, crop_vox: Sequence[int], rng: np.random.Generator) -> Background:
    """Return a rotated and stretched crop that is centred near a random voxel of the lungs."""
    lung_voxels = np.argwhere(scan.lung_share.numpy() > 0.5)
    center_vox = lung_voxels[rng.integers(len(lung_voxels))] + rng.normal(0, _CENTER_SIGMA_VOX, 3)
    angles = _normal((3, 3), rng) * _ROTATION_SIGMA_RAD
    # The exponential of an antisymmetric matrix is a rotation.
    rotation = torch.linalg.matrix_exp(angles - angles.T)
    stretch_by_axis = torch.from_numpy(rng.uniform(*_STRETCH_RANGE, 3)).float()
    matrix = rotation * stretch_by_axis

    centers_vox = torch.from_numpy(center_vox).float()[None]
    sources_vox = affine_sources(voxel_coordinates(crop_vox), matrix[None], centers_vox)
    channels = warp(torch.stack(scan)[None], sources_vox)
    return Background(*channels[0])


def _add_haze(crop: Background, rng: np.random.Generator) -> Tensor:
    """Return a crop's image [HU] with some of its lungs' air replaced by tissue."""
    local_haze = _LOCAL_HAZE * _smooth_noise(crop.image_hu.shape, 3, rng)
    haze = (rng.uniform(*_HAZE_RANGE) + local_haze).clamp(*_HAZE_LIMITS)
    return crop.image_hu + (_TISSUE_HU - crop.image_hu).clamp(min=0) * crop.lung_share * haze


def _random_blob(
    center_vox: Tensor, crop_vox: Sequence[int], spacing_mm: float, rng: np.random.Generator
) -> Tensor:
    """Return the share of each voxel that a lobulated ellipsoid with a soft edge fills."""
    mean_radius_mm = float(np.exp(rng.uniform(*np.log(_RADIUS_RANGE_MM))))
    # The radius varies from place to place: coarse noise (5 knots) makes lobes, fine noise bumps.
    lobes = _LOBULATION * _smooth_noise(crop_vox, 5, rng)
    bumps = rng.uniform(*_ROUGHNESS_RANGE) * _smooth_noise(crop_vox, 14, rng)
    radius_mm = mean_radius_mm * (1 + lobes + bumps)

    distortion = torch.eye(3) + _ELONGATION * _normal((3, 3), rng)
    offsets_vox = torch.stack(voxel_coordinates(crop_vox), dim=-1)[0].float() - center_vox
    distance_mm = spacing_mm * (offsets_vox @ distortion).norm(dim=-1)
    depth_mm: Tensor = radius_mm - distance_mm
    edge_width_mm = rng.uniform(*_EDGE_WIDTH_RANGE_MM)
    # The share rises from 0 to 1 across the edge, and is one half on the surface.
    return (depth_mm / edge_width_mm + 0.5).clamp(0, 1)


def _random_tissue(crop_vox: Sequence[int], rng: np.random.Generator) -> Tensor:
    """Return a crop [HU] full of a tumour's tissue, with a coarse or a fine texture."""
    num_knots = int(rng.integers(6, 30))  # the more, the finer
    texture = _smooth_noise(crop_vox, num_knots, rng)
    return rng.uniform(*_DENSITY_RANGE_HU) + rng.uniform(0, _MAX_TEXTURE_HU) * texture


def _vary_scanner(image_hu: Tensor, rng: np.random.Generator) -> Tensor:
    """Return an image [HU] with uneven soft tissue, another sharpness, and noise."""
    shape_vox = image_hu.shape
    variation = _smooth_noise(shape_vox, int(rng.integers(4, 20)), rng)
    is_soft_tissue = image_hu > _SOFT_TISSUE_ABOVE_HU
    image_hu = image_hu + is_soft_tissue * rng.uniform(0, _MAX_TISSUE_VARIATION_HU) * variation

    # A positive weight blurs, and a negative one sharpens.
    image_hu = image_hu.lerp(_local_mean(image_hu, (3, 3, 3)), rng.uniform(*_BLUR_RANGE))
    if rng.random() < _THICK_SLICES_SHARE:
        image_hu = image_hu.lerp(_local_mean(image_hu, (3, 1, 1)), rng.random())
    noise_hu = rng.uniform(0, _MAX_NOISE_HU) * _normal(shape_vox, rng)
    return image_hu + rng.normal(0, _OFFSET_SIGMA_HU) + noise_hu


def _local_mean(image: Tensor, window_vox: tuple[int, int, int]) -> Tensor:
    return torch.from_numpy(ndimage.uniform_filter(image.numpy(), window_vox, mode="nearest"))


def _smooth_noise(shape_vox: Sequence[int], num_knots: int, rng: np.random.Generator) -> Tensor:
    """Return standard normal values at so many knots along each axis, interpolated in between."""
    knots = _normal((1, 1, num_knots, num_knots, num_knots), rng)
    return functional.interpolate(knots, tuple(shape_vox), mode="trilinear")[0, 0]


def _normal(shape: Sequence[int], rng: np.random.Generator) -> Tensor:
    return torch.from_numpy(rng.standard_normal(tuple(shape), dtype=np.float32))
