"""HighRes3DNet: MONAI's HighResNet."""

from typing import TYPE_CHECKING, override

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import Dropout

if TYPE_CHECKING:
    from torch import nn


@NETWORKS.register
class HighResNetConfig(NetworkConfig):
    """Dilated residual blocks, at full resolution throughout."""

    title = "HighResNet"
    source = "Li 2017, HighRes3DNet (arXiv 1707.01992)"
    modifications = "Its normalisation is by instance instead of by batch."

    dropout: Dropout = 0.0
    """Probability of dropout."""

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> nn.Module:
        from monai.networks.nets import HighResNet

        return HighResNet(
            spatial_dims=self.dimensions,
            in_channels=num_inputs,
            out_channels=num_outputs,
            dropout_prob=self.dropout,
            norm_type=("instance", {"affine": True}),
        )
