"""U-Net with max-pooling: MONAI's BasicUNet."""

from typing import TYPE_CHECKING, Annotated, ClassVar, override

from pydantic import Field

from quorum.config.network import NETWORKS, NetworkConfig, Sizes
from quorum.learning.networks.blocks.settings import Channels, Dropout

if TYPE_CHECKING:
    from torch import nn


@NETWORKS.register
class MaxPoolUNetConfig(NetworkConfig):
    """U-Net with max-pooling, in 2D or 3D."""

    title = "U-Net with max-pooling"
    source = "Ronneberger 2015 (arXiv 1505.04597); in 3D: Cicek 2016 (arXiv 1606.06650)"
    is_capturable = True
    published_sizes: ClassVar[Sizes] = {"channels": (64, 128, 256, 512, 1024, 64)}
    modifications = (
        "It is MONAI's version, with padded convolutions, instance normalisation and leaky ReLUs."
    )

    channels: Annotated[Channels, Field(min_length=6, max_length=6)] = (16, 16, 32, 64, 128, 16)
    """Channels of the encoder's five levels, and then of the decoder's last one."""
    dropout: Dropout = 0.0
    """Probability of dropout."""

    @override
    def total_stride(self) -> int:
        return 16  # four poolings by two

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> nn.Module:
        from monai.networks.nets import BasicUNet

        return BasicUNet(
            spatial_dims=self.dimensions,
            in_channels=num_inputs,
            out_channels=num_outputs,
            features=self.channels,
            dropout=self.dropout,
        )
