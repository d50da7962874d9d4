"""Torch's layers in two or three dimensions, activations by name, and blocks of several layers."""

from abc import abstractmethod
from collections.abc import Callable, Sequence
from itertools import pairwise
from typing import Literal, TypeAlias, override

import torch
from torch import Tensor, nn

from quorum.learning.networks.blocks.settings import Activation
from quorum.learning.networks.blocks.tensors import resize_to

Norm: TypeAlias = Literal["instance", "batch"]
BlockFactory: TypeAlias = Callable[..., nn.Module]
"""Makes a block from its numbers of input and output channels."""


class Layers:
    """Torch's layers for a number of dimensions: `Conv` is `nn.Conv2d` or `nn.Conv3d`, etc."""

    def __init__(self, dimensions: int) -> None:
        is_3d = dimensions == 3
        self.dimensions = dimensions
        self.Conv: Callable[..., nn.Conv2d | nn.Conv3d] = nn.Conv3d if is_3d else nn.Conv2d
        self.ConvTranspose = nn.ConvTranspose3d if is_3d else nn.ConvTranspose2d
        self.BatchNorm = nn.BatchNorm3d if is_3d else nn.BatchNorm2d
        self.InstanceNorm = nn.InstanceNorm3d if is_3d else nn.InstanceNorm2d
        self.MaxPool = nn.MaxPool3d if is_3d else nn.MaxPool2d
        self.AvgPool = nn.AvgPool3d if is_3d else nn.AvgPool2d
        self.AdaptiveAvgPool = nn.AdaptiveAvgPool3d if is_3d else nn.AdaptiveAvgPool2d
        self.Dropout = nn.Dropout3d if is_3d else nn.Dropout2d

    def norm(self, kind: Norm, channels: int) -> nn.Module:
        """Return a normalisation with a learned scale and shift."""
        layer = self.BatchNorm if kind == "batch" else self.InstanceNorm
        return layer(channels, affine=True)

    def conv_block(
        self,
        num_in: int,
        num_out: int,
        *,
        kernel: int = 3,
        stride: int | tuple[int, ...] = 1,
        dilation: int = 1,
        norm: Norm = "instance",
    ) -> nn.Sequential:
        """Return convolution, normalisation and ReLU. Only a stride changes the size."""
        padding = dilation * (kernel // 2)
        return nn.Sequential(
            self.Conv(num_in, num_out, kernel, stride, padding, dilation, bias=False),
            self.norm(norm, num_out),
            nn.ReLU(inplace=True),
        )

    def double_conv(self, num_in: int, num_out: int) -> nn.Sequential:
        """Return two `conv_block`s that preserve the size."""
        return nn.Sequential(self.conv_block(num_in, num_out), self.conv_block(num_out, num_out))

    def residual_block(
        self, num_in: int, num_out: int, *, stride: int = 1, dilation: int = 1
    ) -> nn.Module:
        """Return two convolutions and a shortcut (He 2016, arXiv 1512.03385)."""
        return _ResidualBlock(self, num_in, num_out, stride, dilation)


def chain_blocks(block: BlockFactory, widths: Sequence[int], **options: int) -> list[nn.Module]:
    """Return blocks in a row, each from one of the `widths` (numbers of channels) to the next."""
    return [block(num_in, num_out, **options) for num_in, num_out in pairwise(widths)]


def upward_pairs(channels: Sequence[int]) -> list[tuple[int, int]]:
    """Return the channels (coarse, fine) at each step of a decoder, from the deepest level up."""
    return list(pairwise(reversed(channels)))


class Backbone(nn.Module):
    """Convolutions whose features at each resolution other networks can use.

    Attributes:
        widths: The number of channels at each resolution, from the finest to the coarsest.
    """

    widths: Sequence[int]

    @abstractmethod
    def levels(self, image: Tensor) -> list[Tensor]:
        """Return the last features at each resolution, from the finest to the coarsest.

        The image and each result are (batch, channel, z, y, x), without z in 2D.
        """


class EncoderStages(nn.ModuleList):
    """Stages in a row, such as a U-Net's encoder."""

    def forward(self, features: Tensor) -> list[Tensor]:
        """Return the features after each stage; all are (batch, channel, z, y, x), no z in 2D."""
        levels = []
        for stage in self:
            features = stage(features)
            levels.append(features)
        return levels


class Decoder(nn.ModuleList):
    """A U-Net's decoder: upsample, concatenate with the next finer level, and convolve.

    Args:
        block: Makes the convolutions of one level.
        channels: The encoder's channels, from the finest level to the coarsest.
    """

    def __init__(self, block: BlockFactory, channels: Sequence[int]) -> None:
        super().__init__(block(coarse + fine, fine) for coarse, fine in upward_pairs(channels))

    def forward(self, levels: Sequence[Tensor]) -> Tensor:
        """Return features in the shape of `levels[0]`.

        Args:
            levels: The encoder's features, the finest first; each is (batch, channel, z, y, x).
        """
        features, *skips = reversed(levels)
        for stage, skip in zip(self, skips, strict=True):
            upsampled = resize_to(features, skip.shape[2:])
            features = stage(torch.cat([upsampled, skip], dim=1))
        return features


class NoisyReLU(nn.Module):
    """max(0, x + noise with variance sigmoid(x)) in training, max(0, x) otherwise.

    Source: Nair 2010, Rectified linear units improve restricted Boltzmann machines (ICML).
    """

    @override
    def forward(self, values: Tensor) -> Tensor:
        """Return the activations, in the shape of `values`."""
        if self.training:
            values = values + torch.randn_like(values) * values.sigmoid().sqrt()
        return values.relu()


ACTIVATIONS: dict[Activation, type[nn.Module]] = {
    "sigmoid": nn.Sigmoid,
    "tanh": nn.Tanh,
    "relu": nn.ReLU,
    "leaky": nn.LeakyReLU,
    "noisy": NoisyReLU,
}


def make_activation(name: Activation) -> nn.Module:
    """Return a new layer of the activation with this name."""
    return ACTIVATIONS[name]()


class _ResidualBlock(nn.Module):
    def __init__(
        self, layers: Layers, num_in: int, num_out: int, stride: int, dilation: int
    ) -> None:
        super().__init__()
        self.body = nn.Sequential(
            layers.conv_block(num_in, num_out, stride=stride, dilation=dilation),
            layers.Conv(num_out, num_out, 3, padding=dilation, dilation=dilation, bias=False),
            layers.norm("instance", num_out),
        )
        self.shortcut: nn.Module = nn.Identity()
        if stride != 1 or num_in != num_out:
            self.shortcut = layers.Conv(num_in, num_out, 1)
        self._strided = [slice(None, None, stride)] * layers.dimensions
        self.activation = nn.ReLU(inplace=True)

    def forward(self, features: Tensor) -> Tensor:
        """Return the body's output plus the shortcut's; all are (batch, channel, z, y, x)."""
        # Slicing equals a stride in the 1 x 1 convolution. With such a stride, 2 to 7 input
        # channels and channels_last, torch 2.13's backward pass in 2D corrupts memory on AVX2.
        return self.activation(self.body(features) + self.shortcut(features[:, :, *self._strided]))
