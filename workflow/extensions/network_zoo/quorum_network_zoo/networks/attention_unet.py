"""Attention U-Net: MONAI's AttentionUnet."""

from typing import TYPE_CHECKING, ClassVar, override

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


@NETWORKS.register
class AttentionUNetConfig(NetworkConfig):
    """U-Net with attention gates on the skip connections."""

    title = "Attention U-Net"
    source = "Oktay 2018, Attention U-Net (arXiv 1804.03999)"
    published_sizes: ClassVar[Sizes] = {"channels": (16, 32, 64, 128, 256)}
    modifications = (
        "It is MONAI's version, with strided convolutions instead of pooling, gates at the skip "
        "connections' resolution, and no deep supervision."
    )

    channels: UNetChannels = (16, 32, 64, 128)
    """Channels of each level, from the finest to the coarsest."""
    strides: tuple[Stride, ...] = (2, 2, 2)
    """Strides between the levels, each a number or one per axis (z, y, x); or `auto`."""
    dropout: Dropout = 0.0
    """Probability of dropout."""

    @override
    def total_stride(self) -> Shape:
        check_strides(self.name, self.channels, self.strides, between_levels=True)
        return multiply_strides(self.strides)

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> nn.Module:
        from monai.networks.nets import AttentionUnet

        return AttentionUnet(
            spatial_dims=self.dimensions,
            in_channels=num_inputs,
            out_channels=num_outputs,
            channels=self.channels,
            strides=strides_in(self.dimensions, self.strides),
            dropout=self.dropout,
        )
