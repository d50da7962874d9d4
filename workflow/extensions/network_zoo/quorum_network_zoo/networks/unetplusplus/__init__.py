"""U-Net++."""

from typing import Annotated, ClassVar, override

from pydantic import Field

from quorum.config.network import NETWORKS, NetworkConfig, Sizes
from quorum.learning.networks.blocks.settings import Channels, Dropout


@NETWORKS.register
class UNetPlusPlusConfig(NetworkConfig):
    """U-Net with nested skip connections (MONAI's BasicUNetPlusPlus)."""

    title = "U-Net++"
    source = "Zhou 2018, UNet++ (arXiv 1807.10165)"
    published_sizes: ClassVar[Sizes] = {"channels": (32, 64, 128, 256, 512, 32)}
    modifications = "It is MONAI's version, with instance normalisation and leaky ReLUs."
    # The heads of the shallower columns are only for deep supervision.
    unused_parameters = ("final_conv_0_1.*", "final_conv_0_2.*", "final_conv_0_3.*")

    channels: Annotated[Channels, Field(min_length=6, max_length=6)] = (16, 16, 32, 64, 128, 16)
    """Channels of the encoder's five levels, and then of the decoder's last one."""
    dropout: Dropout = 0.0
    """Probability of dropout."""
    deep_supervision: bool = False
    """Whether to train the outputs of the shallower columns too."""

    @override
    def total_stride(self) -> int:
        return 16  # four poolings by two
