"""The network that version 3.0 called `transfuse`."""

from math import lcm
from typing import override

from pydantic import PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import Channels


@NETWORKS.register
class FormerTransFuseConfig(NetworkConfig):
    """A convolutional branch and a transformer, fused at each level."""

    title = "TransFuse"
    source = "Zhang 2021, TransFuse (arXiv 2102.08005)"
    reduction = "It is a miniature, with fewer than an eighth of the paper's weights."

    channels: Channels = (16, 32, 64)
    """Channels of the convolutions: at half the resolution, at a quarter, and so on."""
    patch: PositiveInt = 8
    """Side of the transformer's patches [voxels]."""
    width: PositiveInt = 96
    """Channels of a token, a multiple of `num_heads`."""
    depth: PositiveInt = 4
    """Number of transformer layers."""
    num_heads: PositiveInt = 6
    """Number of attention heads."""

    @override
    def total_stride(self) -> int:
        return lcm(2 ** len(self.channels), self.patch)
