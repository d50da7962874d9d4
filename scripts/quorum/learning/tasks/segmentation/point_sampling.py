"""The loss of a coarse head: it is computed at one random voxel of each block.

That estimates the loss of all voxels, and the interpolated logits never exist as a whole.

Source: Cheng 2022, Mask2Former (arXiv 2112.01527), section 3.3.
"""

import math
from collections.abc import Sequence

import torch
from torch import Tensor
from torch.nn import functional

from quorum.learning.training.store import Device


class SampledPoints:
    """A random voxel in each block of a crop, drawn from torch's global generator.

    The points form a grid: along each axis, all blocks of one layer share their offset.

    Args:
        shape_blocks: The size (z, y, x) of a network's logits.
        shape_vox: That of its crop, a multiple of it.
        device: Where the logits are.
    """

    def __init__(
        self, shape_blocks: Sequence[int], shape_vox: Sequence[int], device: Device = "cpu"
    ) -> None:
        self.voxels_per_block = math.prod(shape_vox) // math.prod(shape_blocks)
        self._voxels: list[Tensor] = []
        self._weights: list[Tensor] = []
        for num_blocks, num_voxels in zip(shape_blocks, shape_vox, strict=True):
            block_vox = num_voxels // num_blocks
            offsets = torch.randint(block_vox, [num_blocks], device=device)
            voxels = block_vox * torch.arange(num_blocks, device=device) + offsets
            identity = torch.eye(num_blocks, device=device)
            by_block = functional.interpolate(identity[None], num_voxels, mode="linear")
            self._voxels.append(voxels)
            self._weights.append(by_block[0].T[voxels])

    def select(self, maps: Tensor) -> Tensor:
        """Return the points' values in maps (batch, channel, z, y, x) on the crop's grid."""
        for axis, voxels in enumerate(self._voxels, start=2):
            maps = maps.index_select(axis, voxels)
        return maps

    def interpolate(self, logits: Tensor) -> Tensor:
        """Return what `resize_to` would give at the points, for (batch, channel, z, y, x)."""
        # With the channels last, as the network has them, no step copies them.
        values = logits.movedim(1, -1)
        for axis, weights in enumerate(self._weights, start=1):
            lines = values.flatten(axis + 1).flatten(0, axis - 1)
            values = (weights @ lines).view(values.shape)
        return values.movedim(-1, 1)
