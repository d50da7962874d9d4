"""The network that version 3.0 called `normalized_inputs`."""

from typing import override

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import Channels


@NETWORKS.register
class FormerNormalizedInputsConfig(NetworkConfig):
    """A small network prepares the image, and an FC-ResNet segments it. They learn together."""

    title = "U-Net with learned normalisation"
    source = "Drozdzal 2018, Learning normalized inputs (arXiv 1702.05174)"
    reduction = "It is a miniature, with fewer than an eighth of the paper's weights."

    normaliser_channels: Channels = (8, 16)
    """Channels of each level of the small network."""
    channels: Channels = (16, 32, 64)
    """Channels of each level of the FC-ResNet."""

    @override
    def total_stride(self) -> int:
        num_levels = max(len(self.normaliser_channels), len(self.channels))
        return 2 ** (num_levels - 1)
