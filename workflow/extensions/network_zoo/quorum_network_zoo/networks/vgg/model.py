"""The layers of VGG."""

from torch import nn

from quorum.learning.networks.blocks.convolution import Layers, make_activation
from quorum_network_zoo.heads import dense_head
from quorum_network_zoo.networks.vgg import VGGConfig


def create(config: VGGConfig, num_inputs: int, num_outputs: int) -> nn.Sequential:
    """Return layers from images (batch, channel, z, y, x) to logits (batch, num_outputs)."""
    layers = Layers(config.dimensions)
    network = nn.Sequential()
    width = num_inputs
    for channels, num_convolutions in zip(config.channels, config.num_convolutions, strict=True):
        for _ in range(num_convolutions):
            network.append(layers.Conv(width, channels, 3, padding=1, bias=False))
            network.append(layers.BatchNorm(channels))
            network.append(make_activation(config.activation))
            width = channels
        network.append(layers.MaxPool(2))
    return nn.Sequential(*network, *dense_head(config, width, num_outputs))
