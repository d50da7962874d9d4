"""The warp that all augmentations use: sample 2D or 3D images at any positions, on their device.

Positions are in voxels, in the order of the arrays' axes. The first voxel's centre is at 0.
"""

from collections.abc import Sequence
from typing import Literal

import torch
from torch import Tensor
from torch.nn import functional


def warp(
    images: Tensor,
    sources_vox: Sequence[Tensor],
    *,
    mode: Literal["bilinear", "nearest"] = "bilinear",
    padding: Literal["border", "reflection", "zeros"] = "border",
) -> Tensor:
    """Return the images' values at some positions: float32 (batch, channel, *new shape).

    Args:
        images: (batch, channel, z, y, x), or without z.
        sources_vox: For each axis, where the new voxels come from: (batch, *new shape).
        mode: The interpolation; "bilinear" is trilinear in 3D.
        padding: What is beyond the images.
    """
    # `grid_sample` wants x first, from -1 to 1 between the images' outer faces.
    grid = [
        (source + 0.5) * (2 / side) - 1
        for source, side in zip(sources_vox, images.shape[2:], strict=True)
    ]
    return functional.grid_sample(
        images.float(), torch.stack(grid[::-1], dim=-1), mode, padding, align_corners=False
    )


def voxel_coordinates(shape: Sequence[int], device: torch.device | str = "cpu") -> list[Tensor]:
    """Return the indices of a crop's voxels along each axis: (1, *shape) each."""
    indices = [torch.arange(side, device=device) for side in shape]
    return [along_axis[None] for along_axis in torch.meshgrid(indices, indexing="ij")]


def affine_sources(
    coordinates: Sequence[Tensor], matrices: Tensor, centers_vox: Tensor | None = None
) -> list[Tensor]:
    """Return the `sources_vox` of crops that are rotated, scaled or sheared about their centres.

    Args:
        coordinates: Of the crops' voxels along each of d axes; they broadcast to (batch, *shape).
        matrices: From a voxel's offset from its crop's centre to its source's: (batch, d, d).
        centers_vox: Where each crop's centre comes from: (batch, d). By default, it stays.
    """
    shape = torch.broadcast_tensors(*coordinates)[0].shape[1:]
    middles = [(side - 1) / 2 for side in shape]
    offsets = [along_axis - middle for along_axis, middle in zip(coordinates, middles, strict=True)]
    per_crop = [-1] + [1] * len(shape)
    sources = []
    for axis, middle in enumerate(middles):
        center = middle if centers_vox is None else centers_vox[:, axis].reshape(per_crop)
        weights = [weight.reshape(per_crop) for weight in matrices[:, axis].unbind(1)]
        shifts = [weight * offset for weight, offset in zip(weights, offsets, strict=True)]
        sources.append(sum(shifts[1:], start=center + shifts[0]))
    return sources
