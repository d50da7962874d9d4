"""Operations without weights, on maps (batch, channel, z, y, x) or (batch, channel, y, x)."""

from collections.abc import Sequence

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
