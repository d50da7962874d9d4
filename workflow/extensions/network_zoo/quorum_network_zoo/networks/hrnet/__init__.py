"""HRNet."""

from typing import ClassVar, override

from pydantic import PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig, Sizes
from quorum.learning.networks.blocks.settings import Channels


@NETWORKS.register
class HRNetConfig(NetworkConfig):
    """Parallel branches of several resolutions, which exchange their features."""

    title = "HRNet"
    source = "Wang 2020, Deep high-resolution representation learning (arXiv 1908.07919)"
    published_sizes: ClassVar[Sizes] = {"channels": (18, 36, 72, 144), "num_stages": 8}
    reduction = (
        "Between two exchanges, each branch has one residual block instead of four, and there is "
        "no first stage of bottlenecks."
    )
    modifications = (
        "Its finest branch has half the resolution instead of a quarter, all branches begin at "
        "once, and its normalisation is by instance instead of by batch."
    )
    is_pretrained_in_paper = True

    channels: Channels = (16, 32, 64)
    """Channels of each branch: at half the resolution, at a quarter, and so on."""
    num_stages: PositiveInt = 2
    """Number of times that the branches exchange their features."""

    @override
    def total_stride(self) -> int:
        return 2 ** len(self.channels)
