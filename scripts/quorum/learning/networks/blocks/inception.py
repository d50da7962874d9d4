"""The inception block (Szegedy 2015, arXiv 1409.4842)."""

from typing import NamedTuple, override

import torch
from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import Layers, make_activation
from quorum.learning.networks.blocks.settings import Activation


class InceptionWidths(NamedTuple):
    """The channels of an inception block's convolutions, as in table 1 of the paper."""

    kernel_1: int
    before_kernel_3: int
    kernel_3: int
    before_kernel_5: int
    kernel_5: int
    after_pooling: int

    @classmethod
    def sharing(cls, num_out: int) -> InceptionWidths:
        """Return widths that divide `num_out` output channels among the block's four paths.

        Kernel 3 gets a quarter, kernel 5 and pooling an eighth each, and kernel 1 the rest.
        The reductions before kernels 3 and 5 are an eighth wide, and no part of the output.
        """
        quarter = num_out // 4
        eighth = num_out // 8
        rest = num_out - quarter - 2 * eighth
        return cls(rest, eighth, quarter, eighth, eighth, eighth)

    @property
    def num_out(self) -> int:
        """The number of channels that the block returns."""
        return self.kernel_1 + self.kernel_3 + self.kernel_5 + self.after_pooling


class Inception(nn.Module):
    """Kernels of 1, 3 and 5, and pooling, side by side. It preserves the size."""

    def __init__(
        self, layers: Layers, num_in: int, widths: InceptionWidths, activation: Activation
    ) -> None:
        super().__init__()

        def conv(num_in: int, num_out: int, kernel: int) -> nn.Module:
            return nn.Sequential(
                layers.Conv(num_in, num_out, kernel, padding=kernel // 2, bias=False),
                layers.BatchNorm(num_out),
                make_activation(activation),
            )

        def reduced_conv(num_reduced: int, num_out: int, kernel: int) -> nn.Module:
            return nn.Sequential(conv(num_in, num_reduced, 1), conv(num_reduced, num_out, kernel))

        pool = layers.MaxPool(3, stride=1, padding=1)
        self.paths = nn.ModuleList(
            [
                conv(num_in, widths.kernel_1, 1),
                reduced_conv(widths.before_kernel_3, widths.kernel_3, 3),
                reduced_conv(widths.before_kernel_5, widths.kernel_5, 5),
                nn.Sequential(pool, conv(num_in, widths.after_pooling, 1)),
            ]
        )

    @override
    def forward(self, features: Tensor) -> Tensor:
        """Return the paths' outputs side by side as channels: (batch, channel, z, y, x)."""
        return torch.cat([path(features) for path in self.paths], dim=1)
