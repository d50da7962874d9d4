"""SegResNet: MONAI's implementation, without the paper's autoencoder."""

from typing import TYPE_CHECKING, Annotated, ClassVar, override

from pydantic import Field, PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig, Sizes
from quorum.learning.networks.blocks.settings import Dropout

if TYPE_CHECKING:
    from torch import nn


@NETWORKS.register
class SegResNetConfig(NetworkConfig):
    """A residual encoder that is larger than its decoder."""

    title = "SegResNet"
    source = "Myronenko 2018, 3D MRI brain tumor segmentation (arXiv 1810.11654)"
    is_capturable = True
    published_sizes: ClassVar[Sizes] = {
        "channels": 32,
        "blocks_down": (1, 2, 2, 4),
        "blocks_up": (1, 1, 1),
    }
    modifications = "It lacks the variational autoencoder that regularises the paper's encoder."
    allows_one_voxel = True

    channels: int = Field(default=16, gt=0, multiple_of=8)
    """Channels of the finest level, a multiple of the 8 groups that are normalised."""
    blocks_down: Annotated[tuple[PositiveInt, ...], Field(min_length=2)] = (1, 2, 2, 4)
    """Number of blocks on each level of the encoder."""
    blocks_up: Annotated[tuple[PositiveInt, ...], Field(min_length=1)] = (1, 1, 1)
    """Number of blocks on each level of the decoder, which has one level fewer."""
    dropout: Dropout = 0.0
    """Probability of dropout."""

    @override
    def total_stride(self) -> int:
        return 2 ** (len(self.blocks_down) - 1)

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> nn.Module:
        from monai.networks.nets import SegResNet

        return SegResNet(
            spatial_dims=self.dimensions,
            in_channels=num_inputs,
            out_channels=num_outputs,
            init_filters=self.channels,
            blocks_down=self.blocks_down,
            blocks_up=self.blocks_up,
            dropout_prob=self.dropout,
        )
