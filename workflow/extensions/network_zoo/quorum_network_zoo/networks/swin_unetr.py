"""Swin UNETR: MONAI's implementation."""

from typing import TYPE_CHECKING, ClassVar, TypeAlias, override

from pydantic import Field, PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig, Sizes
from quorum.learning.networks.blocks.settings import Dropout

if TYPE_CHECKING:
    from torch import nn


_PerStage: TypeAlias = tuple[PositiveInt, PositiveInt, PositiveInt, PositiveInt]


@NETWORKS.register
class SwinUNETRConfig(NetworkConfig):
    """U-Net whose encoder is a transformer with shifted windows."""

    title = "Swin UNETR"
    extension_packages = ("einops",)
    source = "Hatamizadeh 2022, Swin UNETR (arXiv 2201.01266)"
    # ASSUME: a transformer needs a lower rate than convolutions do (choice).
    max_learning_rate = 0.001
    published_sizes: ClassVar[Sizes] = {
        "channels": 48,
        "depths": (2, 2, 2, 2),
        "num_heads": (3, 6, 12, 24),
    }

    channels: int = Field(default=24, gt=0, multiple_of=12)
    """Channels of the finest level, a multiple of 12."""
    depths: _PerStage = (2, 2, 2, 2)
    """Number of transformer layers in each of the four stages."""
    num_heads: _PerStage = (3, 6, 12, 24)
    """Number of attention heads in each of the four stages."""
    dropout: Dropout = 0.0
    """Probability of dropout."""

    @override
    def total_stride(self) -> int:
        return 32  # patches of two voxels, halved in each stage

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> nn.Module:
        import torch
        from monai.networks.nets import SwinUNETR

        # Its constructor reads a tensor's values, which the planner's meta device doesn't have.
        with torch.device("cpu"):
            network = SwinUNETR(
                spatial_dims=self.dimensions,
                in_channels=num_inputs,
                out_channels=num_outputs,
                feature_size=self.channels,
                depths=self.depths,
                num_heads=self.num_heads,
                drop_rate=self.dropout,
            )
        return network.to(torch.get_default_device())
