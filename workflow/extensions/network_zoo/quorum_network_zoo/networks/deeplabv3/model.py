"""The layers of DeepLabv3+."""

from typing import override

import torch
from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import Layers
from quorum.learning.networks.blocks.tensors import resize_to
from quorum_network_zoo.networks.deeplabv3 import DeepLabConfig


class DeepLab(nn.Module):
    """DeepLabv3+. The encoder's last stage is dilated instead of strided, to keep small nodules."""

    def __init__(self, config: DeepLabConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        layers = Layers(config.dimensions)
        first, second, third, last = config.channels  # of the encoder's four stages
        self.stem = layers.conv_block(num_inputs, first, stride=2)
        self.encoder = nn.Sequential(
            layers.residual_block(first, second, stride=2),
            layers.residual_block(second, third, stride=2),
            layers.residual_block(third, last, dilation=2),
        )
        self.pyramid = nn.ModuleList(
            layers.conv_block(last, third, kernel=1 if rate == 1 else 3, dilation=rate)
            for rate in config.rates
        )
        # This branch has one value per channel, so instance normalisation is impossible.
        self.whole = nn.Sequential(
            layers.AdaptiveAvgPool(1), layers.Conv(last, third, 1), nn.ReLU()
        )
        num_branches = len(config.rates) + 1
        self.merge = layers.conv_block(third * num_branches, third, kernel=1)
        self.fine = layers.conv_block(first, config.fine_channels, kernel=1)
        self.decode = layers.conv_block(third + config.fine_channels, second)
        self.score = layers.Conv(second, num_outputs, 1)

    @override
    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, output, z, y, x) for images (batch, channel, z, y, x)."""
        stem = self.stem(image)
        features = self.encoder(stem)
        branches = [branch(features) for branch in self.pyramid]
        branches.append(self.whole(features).expand_as(branches[0]))
        fine = self.fine(stem)
        context = resize_to(self.merge(torch.cat(branches, dim=1)), fine.shape[2:])
        decoded = self.decode(torch.cat([context, fine], dim=1))
        return resize_to(self.score(decoded), image.shape[2:])


def create(config: DeepLabConfig, num_inputs: int, num_outputs: int) -> DeepLab:
    """Return the network."""
    return DeepLab(config, num_inputs, num_outputs)
