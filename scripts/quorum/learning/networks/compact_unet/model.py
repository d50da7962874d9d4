"""The layers of the compact U-Net."""

import math
from collections.abc import Sequence
from functools import partial
from itertools import chain, pairwise
from typing import TypeAlias, override

import torch
from torch import Tensor, nn
from torch.nn import functional

from quorum.learning.networks.blocks.convolution import (
    Backbone,
    EncoderStages,
    Layers,
    upward_pairs,
)
from quorum.learning.networks.blocks.tensors import resize_to

AxisStrides: TypeAlias = tuple[int, ...]
"""A stride for each axis: (z, y, x), or (y, x) in 2D."""

# The head sees each block by itself, and has the network's largest arrays. In prediction on a CPU,
# it takes slabs whose arrays stay in the cache.
_BLOCKS_PER_SLAB = 1 << 13


class CompactUNet(nn.Module):
    """Levels of a half, a quarter, ... of the resolution, joined by addition.

    Args:
        channels: Of each level.
        num_inputs: Channels of the image.
        num_outputs: Channels of the logits.
        strides: Those that lead to each level; by default 2 along three axes.
        has_coarse_head: Whether the voxels of a block share one logit.
    """

    def __init__(
        self,
        channels: Sequence[int],
        num_inputs: int,
        num_outputs: int,
        strides: Sequence[AxisStrides] | None = None,
        *,
        has_coarse_head: bool = False,
    ) -> None:
        super().__init__()
        self.has_coarse_head = has_coarse_head
        self.strides = strides or [(2, 2, 2)] * len(channels)
        layers = Layers(len(self.strides[0]))
        pointwise = _Pointwise if layers.dimensions == 3 else partial(nn.Conv2d, kernel_size=1)
        voxels_per_block = math.prod(self.strides[0])
        steps = upward_pairs(channels)
        head_width = 2 * channels[0]
        logits_per_block = 1 if has_coarse_head else voxels_per_block
        self.features = _Encoder(channels, num_inputs, self.strides)
        self.narrow = nn.ModuleList(pointwise(coarse, fine) for coarse, fine in steps)
        self.up = nn.ModuleList(layers.conv_block(fine, fine, norm="batch") for _, fine in steps)
        # The head gets the sum of the input (`detail`) and the decoder's result (`wide`).
        self.detail = pointwise(voxels_per_block * num_inputs, head_width)
        self.wide = pointwise(channels[0], head_width)
        self.head = pointwise(head_width, logits_per_block * num_outputs)

    @override
    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, output, z, y, x) for images (batch, channel, z, y, x).

        Those of a coarse head stay on the blocks' grid in training, and are otherwise interpolated.
        """
        features, blocks = self._decode(image)
        is_traced = torch.jit.is_tracing()  # type: ignore[attr-defined, no-untyped-call]
        if torch.is_grad_enabled() or is_traced or not image.is_cpu:
            logits = self._logits(features, blocks)
        else:
            depth = math.ceil(_BLOCKS_PER_SLAB / blocks[:, 0, 0].numel())
            slabs = map(self._logits, features.split(depth, 2), blocks.split(depth, 2))
            logits = torch.cat(list(slabs), 2)
        if self.has_coarse_head and not self.training:
            return resize_to(logits, image.shape[2:])
        return logits

    def head_features(self, image: Tensor) -> Tensor:
        """Return what the head gets, before its ReLU: (batch, channel, ...) on the blocks' grid."""
        return self._join(*self._decode(image))

    def _decode(self, image: Tensor) -> tuple[Tensor, Tensor]:
        """Return the decoder's features and the image, both on the blocks' grid."""
        block, *strides = self.strides
        blocks = space_to_channels(image, block)
        features, *skips = reversed(self.features(blocks))
        steps = zip(self.narrow, self.up, skips, reversed(strides), strict=True)
        for narrow, up, skip, stride in steps:
            factors = [float(factor) for factor in stride]
            features = up(skip + functional.interpolate(narrow(features), scale_factor=factors))
        return features, blocks

    def _join(self, features: Tensor, blocks: Tensor) -> Tensor:
        # Both terms are views. Adding in place would make the backward pass copy them repeatedly.
        summed: Tensor = self.wide(features) + self.detail(blocks)
        return summed

    def _logits(self, features: Tensor, blocks: Tensor) -> Tensor:
        logits: Tensor = self.head(self._join(features, blocks).relu_())
        return logits if self.has_coarse_head else channels_to_space(logits, self.strides[0])


def space_to_channels(image: Tensor, block: AxisStrides = (2, 2, 2)) -> Tensor:
    """Move the voxels of each block into channels: a pixel unshuffle in 2D or 3D.

    With blocks of 2 x 2 x 2, (batch, channel, z, y, x) becomes (batch, 8 * channel, z / 2, y / 2,
    x / 2), in the channels-last memory format.
    """
    batch, channels, *size = image.shape
    coarse = [side // stride for side, stride in zip(size, block, strict=True)]
    split = image.reshape(batch, channels, *_interleave(coarse, block))
    # From (batch, channel, z, 2, y, 2, x, 2) to (batch, channel, 2, 2, 2, z, y, x).
    ordered = split.permute(0, *range(1, split.ndim, 2), *range(2, split.ndim, 2))
    maps = ordered.reshape(batch, -1, *coarse)
    # These two copies take a third of the time of one that goes straight to channels-last.
    channels_last = maps.permute(0, *range(2, maps.ndim), 1).contiguous()
    return _channels_first(channels_last)


def channels_to_space(maps: Tensor, block: AxisStrides = (2, 2, 2)) -> Tensor:
    """Undo `space_to_channels`."""
    batch, channels, *coarse = maps.shape
    # As in `space_to_channels`, two copies are much quicker than one from channels-last.
    split = maps.contiguous().reshape(batch, channels // math.prod(block), *block, *coarse)
    # From (batch, channel, 2, 2, 2, z, y, x) to (batch, channel, z, 2, y, 2, x, 2).
    ordered = split.permute(0, 1, *_interleave(range(maps.ndim, split.ndim), range(2, maps.ndim)))
    size = [side * stride for side, stride in zip(coarse, block, strict=True)]
    return ordered.reshape(batch, -1, *size)


class _Encoder(EncoderStages, Backbone):
    """Two convolutions per level. A call takes the result of `space_to_channels`."""

    def __init__(
        self, channels: Sequence[int], num_inputs: int, strides: Sequence[AxisStrides]
    ) -> None:
        super().__init__()
        self.widths = channels
        self.block = strides[0]
        self._add_level(math.prod(self.block) * num_inputs, channels[0], stride=1)
        for (fine, coarse), stride in zip(pairwise(channels), strides[1:], strict=True):
            self._add_level(fine, coarse, stride)

    def levels(self, image: Tensor) -> list[Tensor]:
        """Return each level's features for images; all are (batch, channel, z, y, x)."""
        return self(space_to_channels(image, self.block))

    def _add_level(self, num_in: int, num_out: int, stride: int | AxisStrides) -> None:
        layers = Layers(len(self.block))
        # Batch normalisation, because other kinds depend on the whole crop.
        first = layers.conv_block(num_in, num_out, stride=stride, norm="batch")
        self.append(nn.Sequential(first, layers.conv_block(num_out, num_out, norm="batch")))


class _Pointwise(nn.Conv3d):
    """A 1 x 1 x 1 convolution that keeps channels last; PyTorch's own doesn't on one thread."""

    def __init__(self, num_in: int, num_out: int) -> None:
        super().__init__(num_in, num_out, kernel_size=1)

    def forward(self, maps: Tensor) -> Tensor:
        """Return (batch, num_out, z, y, x) for maps (batch, num_in, z, y, x)."""
        channels_last = maps.permute(0, 2, 3, 4, 1)
        return _channels_first(functional.linear(channels_last, self.weight.flatten(1), self.bias))


def _channels_first(maps: Tensor) -> Tensor:
    last = maps.ndim - 1
    return maps.permute(0, last, *range(1, last))


def _interleave(first: Sequence[int], second: Sequence[int]) -> list[int]:
    return list(chain.from_iterable(zip(first, second, strict=True)))
