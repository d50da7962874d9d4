"""Octave U-Net."""

from typing import override

from pydantic import Field

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import Channels


@NETWORKS.register
class OctaveUNetConfig(NetworkConfig):
    """U-Net in which every convolution has high- and low-frequency channels."""

    title = "Octave U-Net"
    source = "Chen 2019, Drop an octave (arXiv 1904.05049)"
    modifications = "The paper puts octave convolutions into classifiers; this U-Net is our own."

    channels: Channels = (16, 32, 64)
    """Channels of each level, of both frequencies together."""
    share_low: float = Field(default=0.25, gt=0, lt=1)
    """Share of the channels that have the low frequency."""

    @override
    def total_stride(self) -> int:
        return 2 ** len(self.channels)  # between the levels, and once for the low frequency
