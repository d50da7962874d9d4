"""A U-Net that is quick on a CPU and in a browser: it has no convolution at full resolution.

Blocks of 2 x 2 x 2 voxels enter as channels, and the output's channels are put back in their place.
There are no transposed convolutions, which browsers can't run on a GPU.
"""

import functools
from itertools import pairwise

from torch import nn

from quorum.networks.blocks.convolution import Layers, Levels

SOURCE = "Ronneberger 2015 (arXiv 1505.04597); Shi 2016 (arXiv 1609.05158) for scaling"
DIMENSIONS = (3,)
KEYS = {"channels": [16, 32, 48]}
HALVED_PER = "channels"

# Batch normalisation, because other kinds depend on the whole crop.
layer = functools.partial(Layers(3).conv_block, norm="BatchNorm")


class Pointwise(nn.Conv3d):
    """A 1 x 1 x 1 convolution that keeps channels last; PyTorch's own doesn't on one thread."""

    def forward(self, maps):
        rows = nn.functional.linear(maps.permute(0, 2, 3, 4, 1), self.weight.flatten(1), self.bias)
        return rows.permute(0, 4, 1, 2, 3)


class Features(Levels):
    """The encoder; other networks can get its features as inputs."""

    def __init__(self, network: dict, num_inputs: int):
        first = network["channels"][0]
        super().__init__([nn.Sequential(layer(8 * num_inputs, first), layer(first, first))])
        self.widths = network["channels"]
        for few, many in pairwise(self.widths):
            self.append(nn.Sequential(layer(few, many, stride=2), layer(many, many)))

    def levels(self, image) -> list:
        return self(to_channels(image))


class Network(nn.Module):
    """Levels of half, a quarter, .. of the resolution, joined by addition."""

    def __init__(self, network: dict, num_inputs: int, num_outputs: int):
        super().__init__()
        first, steps = network["channels"][0], list(pairwise(network["channels"]))
        self.features = Features(network, num_inputs)
        self.narrow = nn.ModuleList(Pointwise(b, a, 1) for a, b in reversed(steps))
        self.up = nn.ModuleList(layer(a, a) for a, _ in reversed(steps))
        self.detail = Pointwise(8 * num_inputs, 2 * first, 1)
        self.wide = Pointwise(first, 2 * first, 1)
        self.head = Pointwise(2 * first, 8 * num_outputs, 1)

    def forward(self, image):
        blocks = to_channels(image)
        features, *finer = reversed(self.features(blocks))
        for narrow, up, level in zip(self.narrow, self.up, finer, strict=True):
            features = up(level + nn.functional.interpolate(narrow(features), scale_factor=2.0))
        return from_channels(self.head((self.wide(features) + self.detail(blocks)).relu_()))


def to_channels(image):
    """Return an image at half its resolution, with eight times the channels, which vary fastest."""
    batch, channels, *sides = image.shape
    parts = image.reshape(batch, channels, *(n for side in sides for n in (side // 2, 2)))
    blocks = parts.permute(0, 2, 4, 6, 1, 3, 5, 7).reshape(batch, *(s // 2 for s in sides), -1)
    return blocks.permute(0, 4, 1, 2, 3)


def from_channels(maps):
    batch, channels, *sides = maps.shape
    parts = maps.reshape(batch, channels // 8, 2, 2, 2, *sides)
    return parts.permute(0, 1, 5, 2, 6, 3, 7, 4).reshape(batch, -1, *(2 * s for s in sides))
