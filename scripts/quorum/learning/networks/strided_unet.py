"""U-Net with strided convolutions and residual units: MONAI's UNet."""

from typing import TYPE_CHECKING, ClassVar, Literal, override

from pydantic import NonNegativeInt

from quorum.config.network import NETWORKS, NetworkConfig, Sizes
from quorum.config.types import Shape
from quorum.learning.networks.blocks.settings import (
    Dropout,
    Stride,
    UNetChannels,
    check_strides,
    multiply_strides,
    strides_in,
)

if TYPE_CHECKING:
    from torch import nn

_RECIPE_CHANNELS = (32, 64, 128, 256)


@NETWORKS.register
class StridedUNetConfig(NetworkConfig):
    """U-Net with strided convolutions and residual units, in 2D or 3D."""

    title = "U-Net"
    source = "Ronneberger 2015 (arXiv 1505.04597); Kerfoot 2018 (10.1007/978-3-030-12029-0_40)"
    is_capturable = True
    published_sizes: ClassVar[Sizes] = {"channels": (64, 128, 256, 512, 1024)}
    modifications = (
        "It is MONAI's version, after Kerfoot 2018: normalised and padded convolutions, with "
        "strides instead of pooling."
    )

    channels: UNetChannels = (8, 16, 32, 64)
    """Channels of each level, from the finest to the coarsest."""
    strides: tuple[Stride, ...] = (2, 2, 2)
    """Strides between the levels, each a number or one per axis (z, y, x); or `auto`."""
    num_res_units: NonNegativeInt = 2
    """Convolutions in each residual unit; 0 for plain convolutions."""
    dropout: Dropout = 0.0
    """Probability of dropout."""
    norm: Literal["instance", "batch"] = "instance"
    """The normalisation. With `batch`, the network learns more from few steps."""

    @override
    def reductions(self) -> list[str]:
        # The network of Quorum's original recipe has its full size, and stands in for no paper's.
        is_of_recipe = self.dimensions == 3 and self.channels == _RECIPE_CHANNELS
        return [] if is_of_recipe else super().reductions()

    @override
    def total_stride(self) -> Shape:
        check_strides(self.name, self.channels, self.strides, between_levels=True)
        return multiply_strides(self.strides)

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> nn.Module:
        from monai.networks.nets import UNet

        return UNet(
            spatial_dims=self.dimensions,
            in_channels=num_inputs,
            out_channels=num_outputs,
            channels=self.channels,
            strides=strides_in(self.dimensions, self.strides),
            num_res_units=self.num_res_units,
            dropout=self.dropout,
            norm=self.norm,
        )
