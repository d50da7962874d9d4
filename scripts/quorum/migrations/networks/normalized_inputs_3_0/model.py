"""The normaliser and the FC-ResNet."""

from collections.abc import Sequence

import torch
from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import (
    EncoderStages,
    Layers,
    chain_blocks,
    upward_pairs,
)
from quorum.learning.networks.blocks.tensors import resize_to
from quorum.migrations.networks.normalized_inputs_3_0 import FormerNormalizedInputsConfig


def create(config: FormerNormalizedInputsConfig, num_inputs: int, num_outputs: int) -> nn.Module:
    """Return the normaliser followed by the residual network, which sees its output image."""
    layers = Layers(config.dimensions)
    return nn.Sequential(
        _Normaliser(layers, num_inputs, config.normaliser_channels),
        _FCResNet(layers, num_inputs, config.channels, num_outputs),
    )


class _Normaliser(nn.Module):
    """A small encoder and decoder that returns an image of the same size."""

    def __init__(self, layers: Layers, num_inputs: int, channels: Sequence[int]) -> None:
        super().__init__()
        self.enter = layers.conv_block(num_inputs, channels[0])
        self.down = nn.Sequential(*chain_blocks(layers.conv_block, channels, stride=2))
        self.leave = layers.Conv(channels[0] + channels[-1], num_inputs, 1)

    def forward(self, image: Tensor) -> Tensor:
        """Return the normalised images, (batch, channel, z, y, x) like the given ones."""
        fine = self.enter(image)
        coarse = resize_to(self.down(fine), image.shape[2:])
        return self.leave(torch.cat([fine, coarse], dim=1))


class _FCResNet(nn.Module):
    """A residual encoder and decoder with long additive skip connections."""

    def __init__(
        self, layers: Layers, num_inputs: int, channels: Sequence[int], num_outputs: int
    ) -> None:
        super().__init__()
        steps = upward_pairs(channels)
        self.enter = layers.conv_block(num_inputs, channels[0])
        self.down = EncoderStages(chain_blocks(layers.residual_block, channels, stride=2))
        self.narrow = nn.ModuleList(layers.Conv(coarse, fine, 1) for coarse, fine in steps)
        self.up = nn.ModuleList(layers.residual_block(fine, fine) for _, fine in steps)
        self.score = layers.Conv(channels[0], num_outputs, 1)

    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, output, z, y, x) for images (batch, channel, z, y, x)."""
        finest = self.enter(image)
        features, *skips = reversed([finest, *self.down(finest)])
        for narrow, stage, skip in zip(self.narrow, self.up, skips, strict=True):
            features = stage(resize_to(narrow(features), skip.shape[2:]) + skip)
        return self.score(features)
