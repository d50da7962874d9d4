"""MedNeXt: MONAI's implementation."""

from typing import TYPE_CHECKING, Annotated, ClassVar, override

from pydantic import Field, PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig, Sizes

if TYPE_CHECKING:
    from torch import nn


@NETWORKS.register
class MedNeXtConfig(NetworkConfig):
    """U-Net of ConvNeXt blocks."""

    title = "MedNeXt"
    source = "Roy 2023, MedNeXt (arXiv 2303.09975)"
    published_sizes: ClassVar[Sizes] = {
        "channels": 32,
        "expansion": 2,
        "kernel_size": 3,
        "blocks": (2, 2, 2, 2),
    }
    modifications = "It has no deep supervision."

    channels: PositiveInt = 16
    """Channels of the finest level. They double on each further one."""
    expansion: PositiveInt = 2
    """Factor by which a block widens its features."""
    kernel_size: PositiveInt = 3
    """Side of the depthwise kernels [voxels]."""
    blocks: Annotated[tuple[PositiveInt, ...], Field(min_length=1)] = (2, 2, 2, 2)
    """Number of blocks on each level above the bottleneck, in encoder and decoder alike."""

    @override
    def total_stride(self) -> int:
        return 2 ** len(self.blocks)

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> nn.Module:
        from monai.networks.nets import MedNeXt

        return MedNeXt(
            spatial_dims=self.dimensions,
            in_channels=num_inputs,
            out_channels=num_outputs,
            init_filters=self.channels,
            kernel_size=self.kernel_size,
            encoder_expansion_ratio=self.expansion,
            bottleneck_expansion_ratio=self.expansion,
            decoder_expansion_ratio=self.expansion,
            blocks_down=self.blocks,
            blocks_bottleneck=2,
            blocks_up=self.blocks,
            use_residual_connection=True,
        )
