"""Learned normalisation: a small FCN prepares the image, an FC-ResNet refines its segmentation."""

import itertools

import torch
from torch import nn

from quorum.networks.blocks.convolution import Layers, Levels, resize_like, stages

SOURCE = "Drozdzal 2018, Learning normalized inputs (arXiv 1702.05174)"
KEYS = {"normaliser_channels": [8, 16], "channels": [16, 32, 64]}
HALVED_BETWEEN = "normaliser_channels channels"


class Normaliser(nn.Module):
    """A small encoder and decoder that returns an image of the same size."""

    def __init__(self, layers: Layers, num_inputs: int, channels: list):
        super().__init__()
        self.enter = layers.conv_block(num_inputs, channels[0])
        self.down = nn.Sequential(*stages(layers.conv_block, channels, stride=2))
        self.leave = layers.Conv(channels[0] + channels[-1], num_inputs, 1)

    def forward(self, image):
        fine = self.enter(image)
        coarse = resize_like(self.down(fine), image.shape[2:])
        return self.leave(torch.cat([fine, coarse], dim=1))


class FCResNet(nn.Module):
    """A residual encoder and decoder with long additive skip connections."""

    def __init__(self, layers: Layers, num_inputs: int, channels: list, num_outputs: int):
        super().__init__()
        pairs = list(itertools.pairwise(channels))
        self.enter = layers.conv_block(num_inputs, channels[0])
        self.down = Levels(stages(layers.residual_block, channels, stride=2))
        self.narrow = nn.ModuleList(layers.Conv(b, a, 1) for a, b in reversed(pairs))
        self.up = nn.ModuleList(layers.residual_block(a, a) for a, _ in reversed(pairs))
        self.score = layers.Conv(channels[0], num_outputs, 1)

    def forward(self, image):
        finest = self.enter(image)
        *skips, features = finest, *self.down(finest)
        for narrow, stage, skip in zip(self.narrow, self.up, reversed(skips), strict=True):
            features = stage(resize_like(narrow(features), skip.shape[2:]) + skip)
        return self.score(features)


def build(network: dict, num_inputs: int, num_outputs: int):
    """Return both parts in series, trained together, with an image between them."""
    layers = Layers(network["dimensions"])
    return nn.Sequential(
        Normaliser(layers, num_inputs, network["normaliser_channels"]),
        FCResNet(layers, num_inputs, network["channels"], num_outputs),
    )
