"""A recurrent encoder over slices."""

from pydantic import PositiveInt

from quorum.config.network import NETWORKS
from quorum_self_supervised.settings import ConvEncoderConfig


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
