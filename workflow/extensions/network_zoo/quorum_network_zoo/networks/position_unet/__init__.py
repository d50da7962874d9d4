"""A U-Net that knows where its crop lies."""

from typing import override

from pydantic import PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import Channels


@NETWORKS.register
class PositionUNetConfig(NetworkConfig):
    """A residual U-Net with the crop's position in the chest as an extra input.

    Two dense layers embed the position. It joins the encoder's output before the decoder.
    """

    title = "U-Net with positions"
    source = "the project's weekly report of 2021; U-Net: Cicek 2016 (arXiv 1606.06650)"
    required_inputs = "position"

    channels: Channels = (16, 32, 64, 128)
    """Channels of each level, from the finest to the coarsest."""
    width: PositiveInt = 32
    """Length of the position's embedding."""

    @override
    def total_stride(self) -> int:
        return 2 ** (len(self.channels) - 1)
