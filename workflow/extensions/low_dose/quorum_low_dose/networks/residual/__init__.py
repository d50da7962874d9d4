"""A residual denoiser."""

from typing import TYPE_CHECKING

from typing_extensions import override

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.networks.blocks.settings import (
    Channels,
)

if TYPE_CHECKING:
    from torch import nn


@NETWORKS.register
class ResidualDenoiserConfig(NetworkConfig):
    """A few convolutions at full resolution that predict what is wrong with an image."""

    title = "residual denoiser"
    source = "Zhang 2017, DnCNN (arXiv 1608.03981); Chen 2017, RED-CNN (arXiv 1702.00288) for CT"
    kind = "generator"

    channels: Channels = (16, 16, 16)
    """Channels of each hidden layer."""

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> "nn.Module":
        from quorum_low_dose.networks.residual.model import make_denoiser

        return make_denoiser(self, num_inputs, num_outputs)
