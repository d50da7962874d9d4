"""The layers of AlexNet."""

from itertools import pairwise

from torch import nn

from quorum.learning.networks.blocks.convolution import Layers, make_activation
from quorum_network_zoo.heads import dense_head
from quorum_network_zoo.networks.alexnet import AlexNetConfig

# The kernel and stride of the first two convolutions, and of all others.
_FIRST_KERNELS = ((11, 4), (5, 1))
_LATER_KERNEL = (3, 1)


def create(config: AlexNetConfig, num_inputs: int, num_outputs: int) -> nn.Sequential:
    """Return layers from images (batch, channel, z, y, x) to logits (batch, num_outputs)."""
    layers = Layers(config.dimensions)
    network = nn.Sequential()
    for index, (num_in, num_out) in enumerate(pairwise([num_inputs, *config.channels])):
        is_early = index < len(_FIRST_KERNELS)
        is_last = index == len(config.channels) - 1
        kernel, stride = _FIRST_KERNELS[index] if is_early else _LATER_KERNEL
        network.append(layers.Conv(num_in, num_out, kernel, stride=stride, padding=kernel // 2))
        network.append(make_activation(config.activation))
        if is_early:
            # The constants of the paper's section 3.3.
            network.append(nn.LocalResponseNorm(5, alpha=1e-4, beta=0.75, k=2.0))
        if is_early or is_last:
            network.append(layers.MaxPool(3, stride=2, padding=1))
    return nn.Sequential(*network, *dense_head(config, config.channels[-1], num_outputs))
