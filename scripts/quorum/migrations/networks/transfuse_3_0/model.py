"""The layers of TransFuse."""

from typing import override

import torch
from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import Decoder, EncoderStages, Layers, chain_blocks
from quorum.learning.networks.blocks.tensors import resize_to
from quorum.migrations.networks._attention import (
    position_encoding,
    to_tokens,
    to_volume,
    transformer_encoder,
)
from quorum.migrations.networks.transfuse_3_0 import FormerTransFuseConfig

# Channel attention squeezes the channels by this factor.
_REDUCTION = 4


class FormerTransFuse(nn.Module):
    """The transformer's tokens are resized to match each level of the convolutional branch."""

    def __init__(self, config: FormerTransFuseConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        layers = Layers(config.dimensions)
        channels = config.channels
        self.levels = EncoderStages(
            chain_blocks(layers.residual_block, [num_inputs, *channels], stride=2)
        )
        self.embed = layers.Conv(num_inputs, config.width, config.patch, stride=config.patch)
        self.layers = transformer_encoder(
            config.width, depth=config.depth, num_heads=config.num_heads
        )
        # Layers that give the tokens each level's number of channels.
        self.widths = nn.ModuleList(layers.Conv(config.width, width, 1) for width in channels)
        self.fusions = nn.ModuleList(_BiFusion(layers, width) for width in channels)
        self.up = Decoder(layers.conv_block, channels)
        self.score = layers.Conv(channels[0], num_outputs, 1)

    @override
    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, output, z, y, x) for images (batch, channel, z, y, x)."""
        patches = self.embed(image)
        size = patches.shape[2:]
        positions = position_encoding(size, patches.shape[1], image.device)
        attended = to_volume(self.layers(to_tokens(patches) + positions), size)
        fused = []
        for level, project, fuse in zip(self.levels(image), self.widths, self.fusions, strict=True):
            fused.append(fuse(level, resize_to(project(attended), level.shape[2:])))
        return resize_to(self.score(self.up(fused)), image.shape[2:])


def create(config: FormerTransFuseConfig, num_inputs: int, num_outputs: int) -> FormerTransFuse:
    """Return the network."""
    return FormerTransFuse(config, num_inputs, num_outputs)


class _BiFusion(nn.Module):
    """Joins both branches: their product, and each after its own kind of attention."""

    def __init__(self, layers: Layers, width: int) -> None:
        super().__init__()
        squeezed = max(width // _REDUCTION, 1)
        self.channel = nn.Sequential(
            layers.AdaptiveAvgPool(1),
            layers.Conv(width, squeezed, 1),
            nn.ReLU(),
            layers.Conv(squeezed, width, 1),
            nn.Sigmoid(),
        )
        self.spatial = nn.Sequential(layers.Conv(2, 1, 7, padding=3), nn.Sigmoid())
        self.from_conv = layers.Conv(width, width, 1)
        self.from_tokens = layers.Conv(width, width, 1)
        self.product = layers.conv_block(width, width)
        self.merge = layers.residual_block(3 * width, width)

    def forward(self, conv: Tensor, tokens: Tensor) -> Tensor:
        """Return the fused features; all three are (batch, channel, z, y, x), of one size."""
        product = self.product(self.from_conv(conv) * self.from_tokens(tokens))
        max_and_mean = torch.cat([conv.amax(1, keepdim=True), conv.mean(1, keepdim=True)], dim=1)
        attended_conv = conv * self.spatial(max_and_mean)
        attended_tokens = tokens * self.channel(tokens)
        return self.merge(torch.cat([product, attended_conv, attended_tokens], dim=1))
