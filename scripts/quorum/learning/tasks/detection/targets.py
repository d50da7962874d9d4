"""What a detector learns: heat maps of the nodules' centres.

Boxes are (z0, y0, x0, z1, y1, x1) in voxels, with exclusive ends. Rows of nan pad them to the same
number in each scan.
"""

from collections.abc import Sequence

import torch
from torch import Tensor

# ASSUME: heat falls off as a Gaussian with a sigma of half the nodule's radius, between 1 and 5
# voxels (as in Zhou 2019, wider for larger objects).
_SIGMA_PER_RADIUS = 0.5
_MIN_SIGMA_VOX = 1.0
_MAX_SIGMA_VOX = 5.0
# The product of three smaller factors would be denormal, and slow.
_MIN_EXPONENT = -20


def boxes_in_crops(
    boxes: Tensor, starts: Tensor, is_flipped: Tensor, crop_vox: Sequence[int]
) -> Tensor:
    """Return boxes (batch, nodules, 6) in voxels of their crops instead of their scans.

    Args:
        boxes: In voxels of the scans.
        starts: The first voxel of each crop: (batch, 3).
        is_flipped: Along which axes each crop is flipped: (batch, 3).
        crop_vox: The size of the crops.
    """
    low = boxes[..., :3] - starts[:, None]
    high = boxes[..., 3:] - starts[:, None]
    sides = torch.tensor(crop_vox)
    flipped_low = torch.where(is_flipped[:, None], sides - high, low)
    flipped_high = torch.where(is_flipped[:, None], sides - low, high)
    return torch.cat([flipped_low, flipped_high], -1)


def heat_maps(boxes: Tensor, crop_vox: Sequence[int]) -> Tensor:
    """Return two heat maps of each crop's boxes: float32 (batch, 2, z, y, x).

    The first is 1 at each nodule's centre. In the second, each nodule's heat sums to 1 instead.
    """
    low = boxes[..., :3].float()
    high = boxes[..., 3:].float()
    # Midway between the first voxel, `low`, and the last, `high - 1`.
    centers = (low + high - 1) / 2
    diameters = (high - low).mean(-1, keepdim=True)
    sigmas = (_SIGMA_PER_RADIUS / 2 * diameters).clamp(_MIN_SIGMA_VOX, _MAX_SIGMA_VOX)
    # Only nodules within 3 sigmas of the crop are drawn. Rows of nan fail both comparisons.
    is_near = (centers > -3 * sigmas) & (centers < torch.tensor(crop_vox) + 3 * sigmas)

    heat = torch.zeros(len(boxes), 2, *crop_vox)
    for row, nodule in is_near.all(-1).nonzero().tolist():
        twice_variance = 2 * sigmas[row, nodule] ** 2
        gaussian = _gaussian(centers[row, nodule], twice_variance, crop_vox)
        heat[row, 0].clamp_(min=gaussian)  # the maximum of the two, in place
        integral = (torch.pi * twice_variance) ** 1.5
        heat[row, 1] += gaussian / integral
    return heat


def _gaussian(center: Tensor, twice_variance: Tensor, crop_vox: Sequence[int]) -> Tensor:
    """Return a Gaussian of height 1, as the product of one along each axis: (z, y, x)."""
    profiles: list[Tensor] = []
    for side, coordinate in zip(crop_vox, center, strict=True):
        exponent = -((torch.arange(side) - coordinate) ** 2) / twice_variance
        profiles.append(exponent.clamp(min=_MIN_EXPONENT).exp())
    z, y, x = profiles
    return z[:, None, None] * (y[:, None] * x)
