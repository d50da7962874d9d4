"""Torch's layers in two or three dimensions, activations by name, and blocks of several layers."""

import functools
import itertools

import torch
from torch import nn

from quorum.core.errors import check_name


class Layers:
    """Layers for a number of dimensions: `Conv` is nn.Conv2d or nn.Conv3d, and so on."""

    def __init__(self, dimensions: int):
        self.dimensions = dimensions

    def __getattr__(self, name: str):
        return getattr(nn, f"{name}{self.dimensions}d")

    def conv_block(
        self, num_in: int, num_out: int, *, kernel=3, stride=1, dilation=1, norm="InstanceNorm"
    ):
        """Return convolution, normalisation and ReLU; only a stride changes the size."""
        options = {"padding": dilation * (kernel // 2), "dilation": dilation, "bias": False}
        return nn.Sequential(
            self.Conv(num_in, num_out, kernel, stride=stride, **options),
            getattr(self, norm)(num_out, affine=True),
            nn.ReLU(inplace=True),
        )

    def double_conv(self, num_in: int, num_out: int):
        """Return two blocks of 3 x 3 x 3 convolution that preserve the size."""
        return nn.Sequential(self.conv_block(num_in, num_out), self.conv_block(num_out, num_out))

    def decoder(self, channels: list, block):
        """Return a U-Net's decoder for encoder levels with these widths, made of `block`s."""
        return Decoder(block(a + b, b) for b, a in reversed(list(itertools.pairwise(channels))))

    def residual_block(self, num_in: int, num_out: int, *, stride=1, dilation=1):
        """Return two convolutions and a shortcut, with a stride or a dilation."""
        return ResidualBlock(self, num_in, num_out, stride, dilation)


def stages(block, widths, **options):
    """Yield blocks in a row, each from one number of channels to the next."""
    return (block(*pair, **options) for pair in itertools.pairwise(widths))


class Levels(nn.ModuleList):
    """Stages in a row, such as a U-Net's encoder."""

    def forward(self, image) -> list:
        """Return the features after each stage."""
        levels = []
        for stage in self:
            image = stage(image)
            levels.append(image)
        return levels


class Decoder(nn.ModuleList):
    """At each level, upsample features, concatenate them with the next finer ones, and convolve."""

    def forward(self, levels: list):
        """Return features at the first level's size; levels from the finest to the coarsest."""
        features, *finer_levels = reversed(levels)
        for stage, finer in zip(self, finer_levels, strict=True):
            features = stage(torch.cat([resize_like(features, finer.shape[2:]), finer], dim=1))
        return features


class ResidualBlock(nn.Module):
    """Two convolutions and a shortcut (He 2016, arXiv 1512.03385)."""

    def __init__(self, layers: Layers, num_in: int, num_out: int, stride: int, dilation: int):
        super().__init__()
        self.body = nn.Sequential(
            layers.conv_block(num_in, num_out, stride=stride, dilation=dilation),
            layers.Conv(num_out, num_out, 3, padding=dilation, dilation=dilation, bias=False),
            layers.InstanceNorm(num_out, affine=True),
        )
        same = stride == 1 and num_in == num_out
        self.shortcut = nn.Identity() if same else layers.Conv(num_in, num_out, 1, stride=stride)
        self.activation = nn.ReLU(inplace=True)

    def forward(self, image):
        """(batch, num_in, z, y, x) to (batch, num_out, ...)."""
        return self.activation(self.body(image) + self.shortcut(image))


def resize_like(image, size):
    """Return an image interpolated linearly to a size (z, y, x) or (y, x)."""
    mode = "trilinear" if len(size) == 3 else "bilinear"
    return nn.functional.interpolate(image, size=size, mode=mode, align_corners=False)


def spread_like(values, features):
    """Return values (batch, channel) repeated over the size of features (batch, channel, ...)."""
    return values.reshape(*values.shape, *[1] * (features.ndim - 2)).expand(
        -1, -1, *features.shape[2:]
    )


def highest_near(maps, width: int):
    """Return the highest value in a cube around each voxel; faster than max_pool3d on a CPU."""
    for axis in (2, 3, 4):
        widths = [width // 2 if pair == 4 - axis else 0 for pair in (0, 0, 1, 1, 2, 2)]
        padded = torch.nn.functional.pad(maps, widths, value=-torch.inf)
        moved = (padded.narrow(axis, start, maps.shape[axis]) for start in range(width))
        maps = functools.reduce(torch.maximum, moved)
    return maps


class NoisyReLU(nn.Module):
    """max(0, x + noise with variance sigmoid(x)) in training, max(0, x) otherwise.

    Source: Nair 2010, Rectified linear units improve restricted Boltzmann machines (ICML).
    """

    def forward(self, values):
        """Return values of the same shape."""
        if self.training:
            values = values + torch.randn_like(values) * values.sigmoid().sqrt()
        return values.relu()


ACTIVATIONS = {
    "sigmoid": nn.Sigmoid,
    "tanh": nn.Tanh,
    "relu": nn.ReLU,
    "leaky": nn.LeakyReLU,
    "noisy": NoisyReLU,
}


def activation(name: str):
    """Return the class of an activation."""
    check_name(name, ACTIVATIONS, "activation", "correct network.activation")
    return ACTIVATIONS[name]
