"""The layers of the octave U-Net."""

from itertools import pairwise
from typing import override

import torch
from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import Layers, upward_pairs
from quorum.learning.networks.blocks.octave import OctaveConv
from quorum.learning.networks.blocks.tensors import resize_to
from quorum_network_zoo.networks.octave_unet import OctaveUNetConfig


class OctaveUNet(nn.Module):
    """Average pooling, linear upsampling, and both frequencies in the skip connections."""

    def __init__(self, config: OctaveUNetConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        layers = Layers(config.dimensions)
        channels = config.channels
        self.halve = layers.AvgPool(2)
        self.down = nn.ModuleList(
            OctaveConv(layers, num_in, num_out, config.share_low, has_low_input=level > 0)
            for level, (num_in, num_out) in enumerate(pairwise([num_inputs, *channels]))
        )
        self.up = nn.ModuleList(
            OctaveConv(layers, coarse + fine, fine, config.share_low)
            for coarse, fine in upward_pairs(channels)
        )
        num_low = round(channels[0] * config.share_low)
        self.score_fine = layers.Conv(channels[0] - num_low, num_outputs, 1)
        self.score_low = layers.Conv(num_low, num_outputs, 1)

    @override
    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, output, z, y, x) for images (batch, channel, z, y, x)."""
        first_stage, *deeper_stages = self.down
        features = first_stage(image)
        skips = []
        for stage in deeper_stages:
            skips.append(features)
            features = stage(self.halve(features.fine), self.halve(features.low))
        for stage, skip in zip(self.up, reversed(skips), strict=True):
            features = stage(_join(features.fine, skip.fine), _join(features.low, skip.low))
        low_logits = resize_to(self.score_low(features.low), image.shape[2:])
        return self.score_fine(features.fine) + low_logits


def create(config: OctaveUNetConfig, num_inputs: int, num_outputs: int) -> OctaveUNet:
    """Return the network."""
    return OctaveUNet(config, num_inputs, num_outputs)


def _join(coarse: Tensor, skip: Tensor) -> Tensor:
    """Upsample maps (batch, channel, z, y, x) to a skip's size, and concatenate the two."""
    return torch.cat([resize_to(coarse, skip.shape[2:]), skip], dim=1)
