"""U-Net with max-pooling: MONAI's BasicUNet."""

from typing import TYPE_CHECKING, Annotated

from pydantic import Field
from typing_extensions import override

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import Channels, Dropout

if TYPE_CHECKING:
    from torch import nn


@NETWORKS.register
class MaxPoolUNetConfig(NetworkConfig):
    """U-Net with max-pooling, as first published, in 2D or 3D."""

    title = "U-Net with max-pooling"
    source = "Cicek 2016, 3D U-Net (arXiv 1606.06650); Falk 2019 (10.1038/s41592-018-0261-2)"

    channels: Annotated[Channels, Field(min_length=6, max_length=6)] = (16, 16, 32, 64, 128, 16)
    """Channels of the encoder's five levels, and then of the decoder's last one."""
    dropout: Dropout = 0.0
    """Probability of dropout."""

    @override
    def total_stride(self) -> int:
        return 16  # four poolings by two

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> "nn.Module":
        from monai.networks.nets import BasicUNet

        return BasicUNet(
            spatial_dims=self.dimensions,
            in_channels=num_inputs,
            out_channels=num_outputs,
            features=self.channels,
            dropout=self.dropout,
        )
