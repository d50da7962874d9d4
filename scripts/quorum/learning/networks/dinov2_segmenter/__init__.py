"""A light decoder on DINOv2."""

from quorum.config.network import NETWORKS
from quorum.learning.networks.blocks.settings import Dinov2Config


@NETWORKS.register
class Dinov2SegmenterConfig(Dinov2Config):
    """DINOv2's small transformer with a light decoder, for 2D images.

    Start it from `facebook/dinov2-small`. It segments on a grid of 3.5 pixels, and interpolates.
    """

    title = "DINOv2 segmenter"
