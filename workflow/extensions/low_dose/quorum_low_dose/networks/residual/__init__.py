"""A residual denoiser."""

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import Channels


@NETWORKS.register
class ResidualDenoiserConfig(NetworkConfig):
    """A few convolutions at full resolution that predict what is wrong with an image."""

    title = "residual denoiser"
    source = "Zhang 2017, DnCNN (arXiv 1608.03981); Chen 2017, RED-CNN (arXiv 1702.00288) for CT"
    kind = "generator"

    channels: Channels = (16, 16, 16)
    """Channels of each hidden layer."""
