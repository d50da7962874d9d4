"""nnU-Net's U-Net."""

from typing import Annotated, ClassVar, override

from pydantic import Field

from quorum.config.network import NETWORKS, NetworkConfig, Sizes
from quorum.config.types import Shape
from quorum.learning.networks.blocks.settings import (
    Channels,
    check_same_length,
    check_strides,
    multiply_strides,
)


@NETWORKS.register
class DynUNetConfig(NetworkConfig):
    """The U-Net that nnU-Net configures for a crop of (32, 64, 64) at 1 mm (MONAI's DynUNet)."""

    title = "DynUNet"
    source = "Isensee 2021, nnU-Net (10.1038/s41592-020-01008-z)"
    is_capturable = True
    published_sizes: ClassVar[Sizes] = {"channels": (32, 64, 128)}
    modifications = (
        "It is only nnU-Net's network, trained by Quorum's pipeline; nnU-Net itself chooses the "
        "number of levels from the crop, and always uses deep supervision."
    )

    channels: Annotated[Channels, Field(min_length=3)] = (32, 64, 128, 256, 320)
    """Channels of each level, from the finest to the coarsest."""
    strides: tuple[Shape, ...] = ((1, 1, 1), (2, 2, 2), (2, 2, 2), (2, 2, 2), (1, 2, 2))
    """Stride of each level along z, y and x.

    Source: nnU-Net halves an axis while at least four voxels remain.
    """
    kernels: tuple[Shape, ...] | None = None
    """Kernel size of each level along z, y and x; empty for 3 throughout."""
    deep_supervision: bool = False
    """Whether to train the outputs of the next two levels too, as nnU-Net does."""

    @override
    def total_stride(self) -> Shape:
        check_strides(self.name, self.channels, self.strides, between_levels=False)
        if self.kernels:
            check_same_length(self.name, channels=self.channels, kernels=self.kernels)
        return multiply_strides(self.strides)
