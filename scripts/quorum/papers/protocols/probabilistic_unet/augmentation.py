"""Cut randomly deformed crops out of the released images, on their device."""

import numpy as np
import torch
from torch import Tensor
from torch.nn import functional

from quorum.core.arrays import FloatArray
from quorum.papers.protocols.probabilistic_unet import RELEASED_PX, Augmentation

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
        generator: Draws the deformations.
    """
    num_crops = len(images)
    matrices = np.stack([_draw_affine(crop_px, limits, generator) for _ in range(num_crops)])
    coarse_shifts_px = limits.max_elastic_px * generator.uniform(
        -1, 1, (num_crops, 2, _ELASTIC_POINTS, _ELASTIC_POINTS)
    )

    # Where each pixel of a crop comes from: (batch, y, x, 2), from -1 to 1 across the image.
    sources = functional.affine_grid(
        torch.from_numpy(matrices).to(images), [num_crops, 1, crop_px, crop_px], align_corners=False
    )
    shifts_px = functional.interpolate(
        torch.from_numpy(coarse_shifts_px).to(images), crop_px, mode="bicubic", align_corners=True
    )
    sources = sources + shifts_px.movedim(1, -1) / (RELEASED_PX / 2)
    return (
        functional.grid_sample(images, sources, mode="bilinear", align_corners=False),
        functional.grid_sample(masks, sources, mode="nearest", align_corners=False),
    )


def _draw_affine(crop_px: int, limits: Augmentation, generator: np.random.Generator) -> FloatArray:
    """Return a map (2, 3) from a crop's (x, y, 1) to the image's (x, y); both run from -1 to 1."""
    angle = np.deg2rad(limits.max_rotation_degrees) * generator.uniform(-1, 1)
    scale = 1 + limits.max_scale_change * generator.uniform(-1, 1)
    shear = limits.max_shear * generator.uniform(-1, 1)
    rotation = np.array([[np.cos(angle), -np.sin(angle)], [np.sin(angle), np.cos(angle)]])
    shearing = np.array([[1, shear], [0, 1]])

    crop_share = crop_px / RELEASED_PX
    # Anywhere that keeps the crop, before it is deformed, inside the image.
    centre = (1 - crop_share) * generator.uniform(-1, 1, 2)
    return np.column_stack([crop_share * scale * rotation @ shearing, centre])
