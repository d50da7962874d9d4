"""The fully connected head of LeNet, AlexNet and VGG."""

from itertools import pairwise

from torch import nn

from quorum.learning.networks.blocks.convolution import Layers, make_activation
from quorum_network_zoo.settings import DenseHeadConfig


def dense_head(config: DenseHeadConfig, width: int, num_outputs: int) -> list[nn.Module]:
    """Return layers from `width` maps of any size to logits (batch, num_outputs)."""
    sizes = [width * config.grid**config.dimensions, *config.dense]
    head: list[nn.Module] = [Layers(config.dimensions).AdaptiveAvgPool(config.grid), nn.Flatten()]
    for num_in, num_out in pairwise(sizes):
        head.append(nn.Linear(num_in, num_out))
        head.append(make_activation(config.activation))
        head.append(nn.Dropout(config.dropout))
    head.append(nn.Linear(sizes[-1], num_outputs))
    return head
