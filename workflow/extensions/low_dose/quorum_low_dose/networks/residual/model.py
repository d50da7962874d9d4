"""The layers of the residual denoiser."""

from itertools import pairwise

from torch import nn

from quorum.learning.networks.blocks.convolution import Layers
from quorum_low_dose.networks.residual import ResidualDenoiserConfig


def create(config: ResidualDenoiserConfig, num_inputs: int, num_outputs: int) -> nn.Module:
    """Return the network. Its first prediction is zero, so it starts by changing nothing."""
    layers = Layers(config.dimensions)
    network = nn.Sequential()
    for num_in, num_out in pairwise([num_inputs, *config.channels]):
        network.append(layers.Conv(num_in, num_out, 3, padding=1))
        network.append(nn.ReLU())
    last = layers.Conv(config.channels[-1], num_outputs, 3, padding=1)
    for parameter in last.parameters():
        nn.init.zeros_(parameter)
    return network.append(last)
