"""Operations without weights, on maps (batch, channel, z, y, x) or (batch, channel, y, x)."""

import functools
from collections.abc import Sequence

import torch
from torch import Tensor
from torch.nn import functional


def resize_to(maps: Tensor, size: Sequence[int]) -> Tensor:
    """Return maps interpolated linearly to a size (z, y, x) or (y, x)."""
    mode = "trilinear" if len(size) == 3 else "bilinear"
    return functional.interpolate(maps, size=size, mode=mode, align_corners=False)


def spatial_mean(maps: Tensor) -> Tensor:
    """Return the mean of each map (global average pooling): (batch, channel)."""
    return maps.flatten(2).mean(2)


def spread_like(values: Tensor, maps: Tensor) -> Tensor:
    """Return values (batch, channel) as constant maps of the same size as `maps`."""
    size = maps.shape[2:]
    one_voxel = [1] * len(size)
    return values.reshape(*values.shape, *one_voxel).expand(-1, -1, *size)


def highest_near(maps: Tensor, width: int) -> Tensor:
    """Return the highest value in a cube of an odd width around each voxel of 3D maps.

    `maps` and the result are (batch, channel, z, y, x).

    The maximum is taken along one axis after the other. On a CPU, this is faster than `max_pool3d`.
    """
    radius = width // 2
    for axis in (2, 3, 4):
        # `pad` takes two widths per axis, and starts at the last axis.
        later_axes = [0, 0] * (4 - axis)
        earlier_axes = [0, 0] * (axis - 2)
        widths = [*later_axes, radius, radius, *earlier_axes]
        padded = functional.pad(maps, widths, value=-torch.inf)
        shifted = [padded.narrow(axis, start, maps.shape[axis]) for start in range(width)]
        maps = functools.reduce(torch.maximum, shifted)
    return maps
