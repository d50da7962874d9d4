"""The layers of LeNet-5."""

from itertools import pairwise

from torch import nn

from quorum.learning.networks.blocks.convolution import Layers, make_activation
from quorum_network_zoo.heads import dense_head
from quorum_network_zoo.networks.lenet import LeNetConfig


def create(config: LeNetConfig, num_inputs: int, num_outputs: int) -> nn.Sequential:
    """Return layers from images (batch, channel, z, y, x) to logits (batch, num_outputs)."""
    layers = Layers(config.dimensions)
    network = nn.Sequential()
    for index, (num_in, num_out) in enumerate(pairwise([num_inputs, *config.channels])):
        # The paper pads digits of 28 pixels to 32.
        padding = 2 if index == 0 else 0
        network.append(layers.Conv(num_in, num_out, kernel_size=5, padding=padding))
        network.append(make_activation(config.activation))
        network.append(layers.AvgPool(2))
    return nn.Sequential(*network, *dense_head(config, config.channels[-1], num_outputs))
