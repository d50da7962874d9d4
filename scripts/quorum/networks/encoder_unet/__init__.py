"""A U-Net that can start from an encoder."""

from typing import TYPE_CHECKING

from typing_extensions import override

from quorum.config.network import NETWORKS
from quorum.networks.blocks.stack_settings import DeepStackConfig

if TYPE_CHECKING:
    from torch import nn


@NETWORKS.register
class EncoderUNetConfig(DeepStackConfig):
    """U-Net on the layers of the encoders, so that it can start from their weights.

    It segments at the resolution after the first stride, and interpolates.
    """

    title = "encoder U-Net"
    source = "Ronneberger 2015, U-Net (arXiv 1505.04597)"

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> "nn.Module":
        from quorum.networks.encoder_unet.model import EncoderUNet

        return EncoderUNet(self, num_inputs, num_outputs)
