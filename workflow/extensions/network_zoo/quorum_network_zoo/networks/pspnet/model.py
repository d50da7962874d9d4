"""The layers of PSPNet."""

from typing import override

import torch
from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import Layers
from quorum.learning.networks.blocks.tensors import resize_to
from quorum_network_zoo.networks.pspnet import PSPNetConfig


class PSPNet(nn.Module):
    """Each grid's averages are reduced to a few channels, upsampled, and concatenated."""

    def __init__(self, config: PSPNetConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        layers = Layers(config.dimensions)
        first, second, last = config.channels
        self.encoder = nn.Sequential(
            layers.conv_block(num_inputs, first, stride=2),
            layers.residual_block(first, second, stride=2),
            layers.residual_block(second, last, dilation=2),
            layers.residual_block(last, last, dilation=4),
        )
        width = max(last // len(config.grids), 1)
        # The coarsest grid has one value per channel, so instance normalisation is impossible.
        self.pyramid = nn.ModuleList(
            nn.Sequential(layers.AdaptiveAvgPool(grid), layers.Conv(last, width, 1), nn.ReLU())
            for grid in config.grids
        )
        self.merge = layers.conv_block(last + width * len(config.grids), second)
        self.score = layers.Conv(second, num_outputs, 1)

    @override
    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, output, z, y, x) for images (batch, channel, z, y, x)."""
        features = self.encoder(image)
        context = [resize_to(pool(features), features.shape[2:]) for pool in self.pyramid]
        merged = self.merge(torch.cat([features, *context], dim=1))
        return resize_to(self.score(merged), image.shape[2:])


def create(config: PSPNetConfig, num_inputs: int, num_outputs: int) -> PSPNet:
    """Return the network."""
    return PSPNet(config, num_inputs, num_outputs)
