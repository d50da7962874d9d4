"""A U-Net that can start from an encoder."""

from quorum.config.network import NETWORKS
from quorum_self_supervised.settings import DeepStackConfig


@NETWORKS.register
class EncoderUNetConfig(DeepStackConfig):
    """U-Net on the layers of the encoders, so that it can start from their weights.

    It segments at the resolution after the first stride, and interpolates.
    """

    title = "encoder U-Net"
    source = "Ronneberger 2015, U-Net (arXiv 1505.04597)"
