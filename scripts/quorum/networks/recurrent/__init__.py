"""A recurrent encoder over slices."""

from typing import TYPE_CHECKING

from pydantic import PositiveInt
from typing_extensions import override

from quorum.config.network import NETWORKS
from quorum.networks.blocks.stack_settings import ConvEncoderConfig

if TYPE_CHECKING:
    from torch import nn


@NETWORKS.register
class RecurrentConfig(ConvEncoderConfig):
    """An encoder that predicts the next slice from those that it has seen.

    Its convolutions are in 2D; a 3D network that starts from them repeats their kernels along z.
    """

    title = "recurrent encoder"
    source = "Srivastava 2015, Unsupervised learning of video representations (arXiv 1502.04681)"
    supported_dimensions = (3,)

    # ASSUME: neighbouring slices at 1 mm are too similar to learn from (choice).
    slice_step: PositiveInt = 4
    """Distance between the slices that it reads [slices]."""

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> "nn.Module":
        from quorum.networks.recurrent.model import RecurrentEncoder

        return RecurrentEncoder(self, num_inputs)
