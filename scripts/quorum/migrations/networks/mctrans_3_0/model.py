"""The layers of MCTrans."""

from collections.abc import Sequence
from itertools import pairwise
from typing import override

import torch
from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import Decoder, EncoderStages, Layers
from quorum.migrations.networks._attention import (
    position_encoding,
    to_tokens,
    to_volume,
    transformer_decoder,
    transformer_encoder,
)
from quorum.migrations.networks.mctrans_3_0 import FormerMCTransConfig

_NUM_SCALES = 2
_CLASS_TOKEN_SD = 0.02


class FormerMCTrans(nn.Module):
    """A U-Net with self-attention over its two deepest levels, and attention to the classes."""

    def __init__(self, config: FormerMCTransConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        layers = Layers(config.dimensions)
        width = config.width
        deepest_channels = config.channels[-_NUM_SCALES:]
        num_classes = num_outputs + 1  # with the background

        self.down = EncoderStages()
        for level, (num_in, num_out) in enumerate(pairwise([num_inputs, *config.channels])):
            first = layers.conv_block(num_in, num_out, stride=1 if level == 0 else 2)
            self.down.append(nn.Sequential(first, layers.conv_block(num_out, num_out)))
        # For `_attend_across`: `enter` gives each deep level the tokens' width, `scales` marks a
        # token's level, and `leave` restores the level's channels.
        self.enter = nn.ModuleList(layers.Conv(channels, width, 1) for channels in deepest_channels)
        self.scales = nn.Parameter(torch.zeros(_NUM_SCALES, 1, width))
        self.attend = transformer_encoder(width, depth=config.depth, num_heads=config.num_heads)
        self.classes = nn.Parameter(torch.randn(1, num_classes, width) * _CLASS_TOKEN_SD)
        self.read = transformer_decoder(width, depth=config.depth, num_heads=config.num_heads)
        self.cross = nn.MultiheadAttention(width, config.num_heads, batch_first=True)
        self.norm = nn.LayerNorm(width)
        self.leave = nn.ModuleList(layers.Conv(width, channels, 1) for channels in deepest_channels)
        self.up = Decoder(layers.double_conv, config.channels)
        self.score = layers.Conv(config.channels[0], num_outputs, 1)

    @override
    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, output, z, y, x) for images (batch, channel, z, y, x)."""
        levels = self.down(image)
        levels[-_NUM_SCALES:] = self._attend_across(levels[-_NUM_SCALES:])
        return self.score(self.up(levels))

    def _attend_across(self, levels: Sequence[Tensor]) -> list[Tensor]:
        """Return the levels' features, updated by attention to each other and to the class tokens.

        Each level is (batch, channel, z, y, x), and keeps its shape.
        """
        tokens_per_level = []
        for enter, level, scale_embedding in zip(self.enter, levels, self.scales, strict=True):
            positions = position_encoding(level.shape[2:], scale_embedding.shape[-1], level.device)
            tokens_per_level.append(to_tokens(enter(level)) + positions + scale_embedding)

        # The tokens attend to each other, the class tokens to them, and they to the class tokens.
        tokens = self.attend(torch.cat(tokens_per_level, dim=1))  # (batch, token, width)
        classes = self.read(self.classes.expand(tokens.shape[0], -1, -1), tokens)
        from_classes, _ = self.cross(tokens, classes, classes, need_weights=False)
        tokens = self.norm(tokens + from_classes)

        parts = tokens.split([part.shape[1] for part in tokens_per_level], dim=1)
        return [
            level + leave(to_volume(part, level.shape[2:]))
            for level, leave, part in zip(levels, self.leave, parts, strict=True)
        ]


def create(config: FormerMCTransConfig, num_inputs: int, num_outputs: int) -> FormerMCTrans:
    """Return the network."""
    return FormerMCTrans(config, num_inputs, num_outputs)
