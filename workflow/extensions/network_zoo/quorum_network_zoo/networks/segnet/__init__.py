"""SegNet."""

from typing import ClassVar, override

from quorum.config.network import NETWORKS, NetworkConfig, Sizes
from quorum.learning.networks.blocks.settings import Channels


@NETWORKS.register
class SegNetConfig(NetworkConfig):
    """An encoder, and a mirrored decoder that unpools with the encoder's pooling indices."""

    title = "SegNet"
    source = "Badrinarayanan 2017, SegNet (arXiv 1511.00561)"
    published_sizes: ClassVar[Sizes] = {"channels": (64, 128, 256, 512, 512)}
    reduction = "Each level has two convolutions, whereas the deepest three of VGG-16 have three."
    modifications = "Its normalisation is by instance instead of by batch."
    is_pretrained_in_paper = True
    allows_one_voxel = True

    channels: Channels = (16, 32, 64, 128)
    """Channels of each level, from the finest to the coarsest."""

    @override
    def total_stride(self) -> int:
        return 2 ** len(self.channels)
