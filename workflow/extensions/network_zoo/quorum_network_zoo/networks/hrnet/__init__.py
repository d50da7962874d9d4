"""HRNet."""

from pydantic import PositiveInt
from typing_extensions import override

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import Channels


@NETWORKS.register
class HRNetConfig(NetworkConfig):
    """Parallel branches of several resolutions, which exchange their features."""

    title = "HRNet"
    source = "Wang 2020, Deep high-resolution representation learning (arXiv 1908.07919)"

    channels: Channels = (16, 32, 64)
    """Channels of each branch: at half the resolution, at a quarter, and so on."""
    num_stages: PositiveInt = 2
    """Number of times that the branches exchange their features."""

    @override
    def total_stride(self) -> int:
        return 2 ** len(self.channels)
