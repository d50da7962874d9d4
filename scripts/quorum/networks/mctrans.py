"""MCTrans: attention between features at two scales, and with one learned token per class.

Based on the paper, with two differences. Two scales with full attention replace three with
deformable attention, because a crop of (32, 64, 64) has only 2,304 tokens there. The features
attend to the classes, whereas the paper trains the classes with an auxiliary loss that predicts
which ones are in the image: here, every crop contains a nodule, so that loss would be useless.
"""

import itertools

import torch
from torch import nn

from quorum.networks.blocks import attention
from quorum.networks.blocks.convolution import Layers, Levels

SOURCE = "Ji 2021, Multi-compound transformer (arXiv 2106.14385)"
KEYS = {"channels": [16, 32, 64, 96], "width": 96, "depth": 2, "num_heads": 6}
HALVED_BETWEEN = "channels"


class Network(nn.Module):
    """A U-Net with self-attention over its two deepest levels, and attention to the classes."""

    def __init__(self, network: dict, num_inputs: int, num_outputs: int):
        super().__init__()
        layers, channels = Layers(network["dimensions"]), network["channels"]
        width, depth, num_heads = network["width"], network["depth"], network["num_heads"]
        self.down = Levels(
            nn.Sequential(layers.conv_block(a, b, stride=1 + (k > 0)), layers.conv_block(b, b))
            for k, (a, b) in enumerate(itertools.pairwise([num_inputs, *channels]))
        )
        self.enter = nn.ModuleList(layers.Conv(c, width, 1) for c in channels[-2:])
        self.scales = nn.Parameter(torch.zeros(2, 1, width))
        self.attend = attention.transformer(width, depth=depth, num_heads=num_heads)
        self.classes = nn.Parameter(torch.randn(1, num_outputs + 1, width) * 0.02)
        # The classes attend to each other, then to the features.
        layer = nn.TransformerDecoderLayer(width, num_heads, 4 * width, **attention.OPTIONS)
        self.read = nn.TransformerDecoder(layer, depth)
        self.cross = nn.MultiheadAttention(width, num_heads, batch_first=True)
        self.norm = nn.LayerNorm(width)
        self.leave = nn.ModuleList(layers.Conv(width, c, 1) for c in channels[-2:])
        self.up = layers.decoder(channels, layers.double_conv)
        self.score = layers.Conv(channels[0], num_outputs, 1)

    def mix(self, levels):
        """Return the two deepest levels after attention, with residual connections."""
        tokens = [
            attention.to_tokens(enter(level))
            + attention.position_code(level.shape[2:], scale.shape[-1], level.device)
            + scale
            for enter, level, scale in zip(self.enter, levels, self.scales, strict=True)
        ]
        mixed = self.attend(torch.cat(tokens, dim=1))
        classes = self.read(self.classes.expand(mixed.shape[0], -1, -1), mixed)
        mixed = self.norm(mixed + self.cross(mixed, classes, classes, need_weights=False)[0])
        parts = mixed.split([part.shape[1] for part in tokens], dim=1)
        return [
            level + leave(attention.to_volume(part, level.shape[2:]))
            for level, leave, part in zip(levels, self.leave, parts, strict=True)
        ]

    def forward(self, image):
        levels = self.down(image)
        return self.score(self.up([*levels[:-2], *self.mix(levels[-2:])]))
