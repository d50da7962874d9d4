"""Instance normalisation, written out for the compiler.

torch's own copies a channels-last input to the other layout, and its gradient back. These few
operations keep the layout, and the compiler fuses them with the activation that follows.
"""

import functools

import torch
from torch import Tensor, nn

FUSED_NORMS = (nn.InstanceNorm2d, nn.InstanceNorm3d)


def fuse_instance_norms(network: nn.Module) -> None:
    """Replace the `forward` of a network's instance normalisations. Their weights stay."""
    for module in network.modules():
        if type(module) in FUSED_NORMS and not module.track_running_stats:
            module.forward = functools.partial(_normalize, module)  # type: ignore[arg-type]


def _normalize(norm: nn.InstanceNorm2d | nn.InstanceNorm3d, maps: Tensor) -> Tensor:
    """Return maps (batch, channel, ...) with the mean 0 and the variance 1, in their own type."""
    space = tuple(range(2, maps.ndim))
    values = maps.float()
    # Both sums take one pass over the maps.
    mean = values.mean(space, keepdim=True)
    variance = values.square().mean(space, keepdim=True) - mean.square()
    normalized = (values - mean) * torch.rsqrt(variance.clamp(min=0) + norm.eps)
    if norm.affine:
        by_channel = (-1, *[1] * len(space))
        normalized = normalized * norm.weight.view(by_channel) + norm.bias.view(by_channel)
    return normalized.to(maps.dtype)
