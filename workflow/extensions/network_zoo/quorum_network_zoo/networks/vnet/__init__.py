"""V-Net."""

from typing import override

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import Dropout


@NETWORKS.register
class VNetConfig(NetworkConfig):
    """Residual stages of 5 x 5 x 5 convolutions, with 16 to 256 channels (MONAI's VNet)."""

    title = "V-Net"
    source = "Milletari 2016, V-Net (arXiv 1606.04797)"
    reduction = "It is MONAI's version, whose stages have 15 convolutions instead of 21."
    modifications = "It adds batch normalisation and dropout, and has ELUs instead of PReLUs."

    dropout_down: Dropout = 0.5
    """Probability of dropout in the encoder."""
    dropout_up: Dropout = 0.5
    """Probability of dropout in the decoder."""

    @override
    def total_stride(self) -> int:
        return 16  # four strides of two
