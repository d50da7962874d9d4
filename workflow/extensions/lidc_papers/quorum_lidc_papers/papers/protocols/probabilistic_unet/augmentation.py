"""Cut randomly deformed crops out of the released images, on their device."""

import numpy as np
import torch
from torch import Tensor
from torch.nn import functional

from quorum.core.arrays import FloatArray
from quorum.learning.networks.blocks.warping import affine_sources, voxel_coordinates, warp
from quorum_lidc_papers.papers.protocols.probabilistic_unet.settings import (
    RELEASED_PX,
    Augmentation,
)

_ELASTIC_POINTS = 5


def random_crops(
    images: Tensor,
    masks: Tensor,
    crop_px: int,
    limits: Augmentation,
    generator: np.random.Generator,
) -> tuple[Tensor, Tensor]:
    """Return a deformed crop of each image, and the same of its mask; 0 outside the image.

    Args:
        images: Floats, (batch, 1, 180, 180).
        masks: 0 or 1, in the images' shape.
        crop_px: The side of the crops, which are (batch, 1, crop_px, crop_px).
        limits: How far they are deformed.
        generator: Samples the deformations.
    """
    num_crops = len(images)
    matrices = np.stack([_random_affine(crop_px, limits, generator) for _ in range(num_crops)])
    coarse_shifts_px = limits.max_elastic_px * generator.uniform(
        -1, 1, (num_crops, 2, _ELASTIC_POINTS, _ELASTIC_POINTS)
    )

    affine = torch.from_numpy(matrices).to(images)
    y, x = voxel_coordinates((crop_px, crop_px), images.device)
    x, y = affine_sources([x, y], affine[:, :, :2], centers_vox=affine[:, :, 2])
    shifts_px = functional.interpolate(
        torch.from_numpy(coarse_shifts_px).to(images), crop_px, mode="bicubic", align_corners=True
    )
    sources = [y + shifts_px[:, 1], x + shifts_px[:, 0]]
    return (
        warp(images, sources, padding="zeros"),
        warp(masks, sources, mode="nearest", padding="zeros"),
    )


def _random_affine(
    crop_px: int, limits: Augmentation, generator: np.random.Generator
) -> FloatArray:
    """Return a crop's matrix and its centre in the image [pixels], along x and y: (2, 3)."""
    angle = np.deg2rad(limits.max_rotation_degrees) * generator.uniform(-1, 1)
    scale = 1 + limits.max_scale_change * generator.uniform(-1, 1)
    shear = limits.max_shear * generator.uniform(-1, 1)
    rotation = np.array([[np.cos(angle), -np.sin(angle)], [np.sin(angle), np.cos(angle)]])
    shearing = np.array([[1, shear], [0, 1]])

    # Anywhere that keeps the crop, before it is deformed, inside the image.
    max_shift_px = (RELEASED_PX - crop_px) / 2
    centre = (RELEASED_PX - 1) / 2 + max_shift_px * generator.uniform(-1, 1, 2)
    return np.column_stack([scale * rotation @ shearing, centre])
