"""The network that version 3.0 called `mctrans`."""

from typing import override

from pydantic import PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import UNetChannels


@NETWORKS.register
class FormerMCTransConfig(NetworkConfig):
    """U-Net with attention between two scales, and with one learned token per class."""

    title = "MCTrans"
    source = "Ji 2021, Multi-compound transformer (arXiv 2106.14385)"
    reduction = "It is a miniature, with fewer than an eighth of the paper's weights."

    channels: UNetChannels = (16, 32, 64, 96)
    """Channels of each level, from the finest to the coarsest."""
    width: PositiveInt = 96
    """Channels of a token, a multiple of `num_heads`."""
    depth: PositiveInt = 2
    """Number of layers in each of the two transformers."""
    num_heads: PositiveInt = 6
    """Number of attention heads."""

    @override
    def total_stride(self) -> int:
        return 2 ** (len(self.channels) - 1)
