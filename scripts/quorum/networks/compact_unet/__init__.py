"""A U-Net that is quick on a CPU and in a browser."""

from typing import TYPE_CHECKING

from typing_extensions import override

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.networks import FeatureSourceConfig
from quorum.networks.blocks.settings import Channels

if TYPE_CHECKING:
    from torch import nn

    from quorum.networks.blocks.convolution import Backbone


@NETWORKS.register
class CompactUNetConfig(FeatureSourceConfig):
    """A U-Net without a convolution at full resolution, so quick on a CPU and in a browser.

    Blocks of 2 x 2 x 2 voxels enter as channels, and the output's channels are put back in their
    place. There are no transposed convolutions, which browsers can't run on a GPU.
    """

    title = "compact U-Net"
    source = "Ronneberger 2015 (arXiv 1505.04597); Shi 2016 (arXiv 1609.05158) for scaling"
    supported_dimensions = (3,)

    channels: Channels = (16, 32, 48)
    """Channels of each level: at half the resolution, at a quarter, and so on."""

    @override
    def total_stride(self) -> int:
        return 2 ** len(self.channels)

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> "nn.Module":
        from quorum.networks.compact_unet.model import CompactUNet

        return CompactUNet(self.channels, num_inputs, num_outputs)

    @override
    def make_backbone(self, num_inputs: int) -> "Backbone":
        from quorum.networks.compact_unet.model import CompactUNet

        return CompactUNet(self.channels, num_inputs, num_outputs=1).features

    @override
    def shares_backbone_with(self, other: NetworkConfig) -> bool:
        return isinstance(other, CompactUNetConfig) and other.channels == self.channels
