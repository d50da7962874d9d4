"""VGG."""

from typing import ClassVar, override

from pydantic import PositiveInt

from quorum.config.network import NETWORKS, Sizes
from quorum.learning.networks.blocks.settings import Channels, check_same_length
from quorum_network_zoo.settings import DenseHeadConfig


@NETWORKS.register
class VGGConfig(DenseHeadConfig):
    """Blocks of small convolutions, each followed by pooling, then dense layers.

    It has batch normalisation, which was published later. The dense layers are smaller than the
    paper's 4096.
    """

    title = "VGG"
    source = "Simonyan 2015, Very deep convolutional networks (arXiv 1409.1556)"
    published_sizes: ClassVar[Sizes] = {
        "channels": (64, 128, 256, 512, 512),
        "num_convolutions": (1, 1, 2, 2, 2),
        "grid": 7,
        "dense": (4096, 4096),
    }
    modifications = (
        "It adds batch normalisation, and its last features are averaged to a fixed grid."
    )
    allows_one_voxel = True

    channels: Channels = (16, 32, 64, 128, 128)
    """Channels of each block.

    The default is a quarter of the paper's `[64, 128, 256, 512, 512]`, which suit photographs: a
    volume of 32 x 64 x 64 voxels would take 12 billion multiply-adds with them.
    """
    num_convolutions: tuple[PositiveInt, ...] = (1, 1, 2, 2, 2)
    """Number of convolutions in each block. The default is VGG-11; VGG-16 has `[2, 2, 3, 3, 3]`."""

    @override
    def total_stride(self) -> int:
        check_same_length(self.name, channels=self.channels, num_convolutions=self.num_convolutions)
        return 2 ** len(self.channels)
