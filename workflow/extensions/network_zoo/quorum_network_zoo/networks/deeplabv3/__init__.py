"""DeepLabv3+."""

from typing import Annotated, override

from pydantic import Field, PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig


@NETWORKS.register
class DeepLabConfig(NetworkConfig):
    """DeepLabv3+: an atrous pyramid at stride 8, combined with fine features.

    DeepLabv3 itself upsamples eightfold, which loses a nodule of 6 voxels: it overfitted two
    nodules to a Dice of only 0.62. Therefore, the decoder of DeepLabv3+ is used.
    """

    title = "DeepLabv3+"
    source = "Chen 2017, Atrous convolution (arXiv 1706.05587); Chen 2018, its decoder (1802.02611)"
    reduction = "Its encoder has three residual blocks, instead of a ResNet-101 or an Xception."
    modifications = "Its normalisation is by instance instead of by batch."
    is_pretrained_in_paper = True

    channels: tuple[PositiveInt, PositiveInt, PositiveInt, PositiveInt] = (16, 32, 64, 128)
    """Channels of the encoder's four stages."""
    rates: Annotated[tuple[PositiveInt, ...], Field(min_length=1)] = (1, 2, 4)
    """Dilation of each branch of the pyramid."""
    fine_channels: PositiveInt = 8
    """Channels of the fine features that the decoder gets."""

    @override
    def total_stride(self) -> int:
        return 8  # the encoder halves the resolution three times
