"""MCTrans."""

from pydantic import PositiveInt
from typing_extensions import override

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import UNetChannels


@NETWORKS.register
class MCTransConfig(NetworkConfig):
    """U-Net with attention between two scales, and with one learned token per class.

    It differs from the paper in two ways. Two scales with full attention replace three with
    deformable attention, because a crop of (32, 64, 64) has only 2,304 tokens there. The features
    attend to the classes, whereas the paper trains the classes with an auxiliary loss that predicts
    which ones are in the image: here, every crop contains a nodule, so that loss would be useless.
    """

    title = "MCTrans"
    source = "Ji 2021, Multi-compound transformer (arXiv 2106.14385)"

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
