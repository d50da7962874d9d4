"""The layers of HRNet."""

import functools
from collections.abc import Sequence
from typing import override

import torch
from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import (
    EncoderStages,
    Layers,
    chain_blocks,
)
from quorum.learning.networks.blocks.tensors import resize_to
from quorum_network_zoo.networks.hrnet import HRNetConfig


class HRNet(nn.Module):
    """A stem of stride 2, then stages of parallel branches. The score combines all branches."""

    def __init__(self, config: HRNetConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        layers = Layers(config.dimensions)
        channels = config.channels
        stages = range(config.num_stages)
        self.stem = layers.conv_block(num_inputs, channels[0], stride=2)
        self.start = EncoderStages(chain_blocks(layers.conv_block, channels, stride=2))
        self.blocks = nn.ModuleList(_ParallelBlocks(layers, channels) for _ in stages)
        self.exchanges = nn.ModuleList(_Exchange(layers, channels) for _ in stages)
        self.merge = layers.conv_block(sum(channels), channels[0], kernel=1)
        self.score = layers.Conv(channels[0], num_outputs, 1)

    @override
    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, output, z, y, x) for images (batch, channel, z, y, x)."""
        finest = self.stem(image)
        branches = [finest, *self.start(finest)]
        for blocks, exchange in zip(self.blocks, self.exchanges, strict=True):
            branches = exchange(blocks(branches))
        resized = [resize_to(branch, finest.shape[2:]) for branch in branches]
        merged = self.merge(torch.cat(resized, dim=1))
        return resize_to(self.score(merged), image.shape[2:])


def create(config: HRNetConfig, num_inputs: int, num_outputs: int) -> HRNet:
    """Return the network."""
    return HRNet(config, num_inputs, num_outputs)


class _ParallelBlocks(nn.ModuleList):
    """A residual block on each branch."""

    def __init__(self, layers: Layers, channels: Sequence[int]) -> None:
        super().__init__(layers.residual_block(width, width) for width in channels)

    def forward(self, branches: Sequence[Tensor]) -> list[Tensor]:
        """Return each branch (batch, channel, z, y, x) after its block, in the same shape."""
        return [block(branch) for block, branch in zip(self, branches, strict=True)]


class _Exchange(nn.Module):
    """Each branch becomes the sum of all branches, at its own resolution and width."""

    def __init__(self, layers: Layers, channels: Sequence[int]) -> None:
        super().__init__()
        targets = range(len(channels))
        self.paths = nn.ModuleList(_PathsTo(target, layers, channels) for target in targets)

    def forward(self, branches: Sequence[Tensor]) -> list[Tensor]:
        """Return the new branches, each (batch, channel, z, y, x) like the one it replaces."""
        return [paths(branches) for paths in self.paths]


class _PathsTo(nn.ModuleList):
    """The paths from all branches to the one with the index `target`; branch 0 is the finest.

    Coarser branches only change their channels. Finer ones are halved by strided convolutions.
    """

    def __init__(self, target: int, layers: Layers, channels: Sequence[int]) -> None:
        super().__init__()
        self.target = target
        for source, width in enumerate(channels):
            if source == target:
                self.append(nn.Identity())
            elif source > target:
                self.append(layers.Conv(width, channels[target], 1))
            else:
                num_halvings = target - source
                widths = [width] * num_halvings + [channels[target]]
                self.append(nn.Sequential(*chain_blocks(layers.conv_block, widths, stride=2)))

    def forward(self, branches: Sequence[Tensor]) -> Tensor:
        """Return the sum of all branches (batch, channel, z, y, x), in the target's shape."""
        size = branches[self.target].shape[2:]
        arrived = [path(branch) for path, branch in zip(self, branches, strict=True)]
        resized = [resize_to(features, size) for features in arrived]
        return torch.relu(functools.reduce(torch.add, resized))
