"""A detector that maps where nodules are centred."""

from typing import TYPE_CHECKING, override

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import Channels

if TYPE_CHECKING:
    from torch import nn

# Before training, one voxel in 100 is a centre (Lin 2017, arXiv 1708.02002).
_INITIAL_LOGIT = -4.6


@NETWORKS.register
class CentreMapConfig(NetworkConfig):
    """A small heat map of where nodules are centred, computed for a whole scan in one pass.

    Its layers are those of `compact_unet`.
    """

    title = "centre-map detector"
    source = "Zhou 2019, Objects as Points (arXiv 1904.07850)"
    kind = "detector"
    supported_dimensions = (3,)

    channels: Channels = (16, 32, 48)
    """Channels of the levels: at half the resolution, at a quarter, and so on."""

    @override
    def total_stride(self) -> int:
        return 2 ** len(self.channels)

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> nn.Module:
        from torch import nn

        from quorum.learning.networks.compact_unet.model import CompactUNet

        network = CompactUNet(self.channels, num_inputs, num_outputs)
        assert network.head.bias is not None
        nn.init.constant_(network.head.bias, _INITIAL_LOGIT)
        return network
