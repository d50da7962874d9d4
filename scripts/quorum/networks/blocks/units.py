"""Building blocks of plain classifiers, by name."""

import torch
from monai.networks.blocks import Convolution, ResidualSELayer, ResidualUnit
from torch import nn

from quorum.core.errors import check_name
from quorum.networks.blocks.convolution import Layers, activation
from quorum.networks.blocks.octave import OctaveUnit

UNITS = ("residual", "attention", "inception", "octave", "plain")


class Units(nn.Sequential):
    """Blocks in a row; `widths` are the channels of the last one at each resolution."""

    def __init__(self, units, channels: list, strides: list):
        super().__init__(*units)
        self.last = [k for k, following in enumerate([*strides[1:], 2]) if following > 1]
        self.widths = [channels[k] for k in self.last]

    def levels(self, image) -> list:
        """Return the last features of each resolution: (batch, channels, ..)."""
        levels = []
        for number, unit in enumerate(self):
            image = unit(image)
            if number in self.last:
                levels.append(image)
        return levels


def make_unit(name: str, layers: Layers, num_in: int, num_out: int, *, stride: int, network: dict):
    """Return a block from `num_in` to `num_out` channels; a stride reduces the output's size.

    `plain`, one convolution; `residual` (He 2016); `attention`, the same with channel attention
    (Hu 2018, arXiv 1709.01507); `inception`, several kernel sizes; `octave`, two frequencies.
    """
    check_name(name, UNITS, "block", "correct network.block")
    if name in ("plain", "residual", "attention"):
        kind = Convolution if name == "plain" else ResidualUnit
        unit = kind(
            layers.dimensions, num_in, num_out, strides=stride, norm="BATCH",
            act=(activation(network["activation"]), {}), dropout=network["dropout"],
        )  # fmt: skip
        if name == "attention":
            return nn.Sequential(unit, ResidualSELayer(layers.dimensions, num_out))
        return unit
    if name == "octave":
        unit = OctaveUnit(layers, num_in, num_out)
    else:
        few, some = num_out // 8, num_out // 4
        widths = (num_out - some - 2 * few, few, some, few, few, few)
        unit = Inception(layers, num_in, widths, network["activation"])
    return nn.Sequential(unit, layers.AvgPool(stride), layers.Dropout(network["dropout"]))


class Inception(nn.Module):
    """Kernels of 1, 3 and 5, and pooling, concatenated (Szegedy 2015, arXiv 1409.4842).

    `widths` are channels: 1; reduction before 3, 3; reduction before 5, 5; after pooling.
    """

    def __init__(self, layers: Layers, num_in: int, widths, act: str):
        super().__init__()

        def conv(num_in, num_out, kernel=1):
            return nn.Sequential(
                layers.Conv(num_in, num_out, kernel, padding=kernel // 2, bias=False),
                layers.BatchNorm(num_out),
                activation(act)(),
            )

        one, before_three, three, before_five, five, pooled = widths
        self.paths = nn.ModuleList((
            conv(num_in, one),
            nn.Sequential(conv(num_in, before_three), conv(before_three, three, 3)),
            nn.Sequential(conv(num_in, before_five), conv(before_five, five, 5)),
            nn.Sequential(layers.MaxPool(3, stride=1, padding=1), conv(num_in, pooled)),
        ))  # fmt: skip
        self.num_out = one + three + five + pooled

    def forward(self, features):
        """(batch, num_in, z, y, x) to (batch, num_out, z, y, x)."""
        return torch.cat([path(features) for path in self.paths], dim=1)
