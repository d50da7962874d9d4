"""FCN-8s."""

from typing import Annotated, override

from pydantic import Field

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import Channels


@NETWORKS.register
class FCNConfig(NetworkConfig):
    """FCN-8s: scores at strides 32, 16 and 8, upsampled and added."""

    title = "FCN-8s"
    source = "Long 2015, Fully convolutional networks (arXiv 1411.4038), its FCN-8s"
    reduction = (
        "Its encoder has ten convolutions, instead of VGG-16's 13 and its two layers of 4096 "
        "channels."
    )
    modifications = "It adds instance normalisation."
    is_pretrained_in_paper = True
    allows_one_voxel = True

    channels: Annotated[Channels, Field(min_length=5, max_length=5)] = (16, 32, 64, 128, 128)
    """Channels of the five stages."""

    @override
    def total_stride(self) -> int:
        return 32  # five poolings by two
