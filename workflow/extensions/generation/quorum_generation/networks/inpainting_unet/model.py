"""The layers of the conditional U-Net."""

from itertools import pairwise
from typing import override

import torch
from monai.networks.utils import pixelshuffle, pixelunshuffle
from torch import Tensor, nn
from torch.nn import functional

from quorum.learning.networks.blocks.convolution import Layers, upward_pairs
from quorum_generation.networks.inpainting_unet import (
    NUM_GROUPS,
    NUM_IMAGE_CHANNELS,
    InpaintingUNetConfig,
)

_EMBEDDING_WIDTH = 64


class ConditionalUNet(nn.Module):
    """An encoder and a decoder, whose blocks all get the condition."""

    def __init__(self, config: InpaintingUNetConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        layers = Layers(config.dimensions)
        self._patch = (config.dimensions, config.patch_side)
        voxels_per_patch = config.patch_side**config.dimensions
        num_image_channels = min(num_inputs, NUM_IMAGE_CHANNELS)
        # `words` embeds the condition. Saved models have its weights under this name.
        self.words = nn.Sequential(
            nn.Linear(num_inputs - num_image_channels, _EMBEDDING_WIDTH),
            nn.SiLU(),
            nn.Linear(_EMBEDDING_WIDTH, _EMBEDDING_WIDTH),
        )
        self.down = nn.ModuleList(
            _FiLMBlock(layers, num_in, num_out, stride=1 if level == 0 else 2)
            for level, (num_in, num_out) in enumerate(
                pairwise([num_image_channels * voxels_per_patch, *config.channels])
            )
        )
        self.up = nn.ModuleList(
            _FiLMBlock(layers, coarse + fine, fine, stride=1)
            for coarse, fine in upward_pairs(config.channels)
        )
        self.last = layers.Conv(config.channels[0], num_outputs * voxels_per_patch, 1)

    @override
    def forward(self, inputs: Tensor) -> Tensor:
        """Return (batch, output, z, y, x) for inputs (batch, channel, z, y, x).

        The first channels are the image, and the inpainting mask. The others, each constant,
        are the condition.
        """
        # On a CPU with bf16, a step of this network takes almost twice as long in it as in fp32.
        with torch.autocast("cpu", enabled=False):
            return self._inpaint(inputs)

    def _inpaint(self, inputs: Tensor) -> Tensor:
        condition_maps = inputs[:, NUM_IMAGE_CHANNELS:]
        condition = condition_maps.flatten(2)[:, :, 0]  # the first voxel of each: (batch, channel)
        embedding = self.words(condition)
        features = pixelunshuffle(inputs[:, :NUM_IMAGE_CHANNELS], *self._patch)
        levels = []
        for block in self.down:
            features = block(features, embedding)
            levels.append(features)
        for block, skip in zip(self.up, reversed(levels[:-1]), strict=True):
            upsampled = functional.interpolate(features, scale_factor=2, mode="nearest")
            features = block(torch.cat([upsampled, skip], dim=1), embedding)
        return pixelshuffle(self.last(features), *self._patch)


def create(config: InpaintingUNetConfig, num_inputs: int, num_outputs: int) -> ConditionalUNet:
    """Return the network."""
    return ConditionalUNet(config, num_inputs, num_outputs)


class _FiLMBlock(nn.Module):
    """Two convolutions, whose features are scaled and shifted by the condition."""

    def __init__(self, layers: Layers, num_in: int, num_out: int, stride: int) -> None:
        super().__init__()
        first = layers.Conv(num_in, num_out, 3, stride=stride, padding=1)
        second = layers.Conv(num_out, num_out, 3, padding=1)
        self.convs = nn.ModuleList([first, second])
        self.norm = nn.GroupNorm(NUM_GROUPS, num_out, affine=False)
        # From the embedding, `say` computes a gain for each convolution, and then a shift for each.
        self.say = nn.Linear(_EMBEDDING_WIDTH, 4 * num_out)

    def forward(self, features: Tensor, embedding: Tensor) -> Tensor:
        """Return features (batch, channel, z, y, x), modulated by an embedding (batch, width)."""
        modulation = self.say(embedding)
        one_voxel = [1] * (features.ndim - 2)
        as_maps = modulation.reshape(*modulation.shape, *one_voxel)
        # The channels are four equal parts: both convolutions' gains, then both their shifts.
        gains, shifts = as_maps.chunk(2, dim=1)
        for conv, gain, shift in zip(
            self.convs, gains.chunk(2, dim=1), shifts.chunk(2, dim=1), strict=True
        ):
            features = functional.silu(self.norm(conv(features)) * (1 + gain) + shift)
        return features
