"""MONAI's U-Net++, with its last column as the output."""

from monai.networks.nets import BasicUNetPlusPlus
from torch import Tensor

from quorum_network_zoo.networks.unetplusplus import UNetPlusPlusConfig


class UNetPlusPlus(BasicUNetPlusPlus):  # type: ignore[misc]
    """U-Net++."""

    def __init__(self, config: UNetPlusPlusConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__(
            spatial_dims=config.dimensions,
            in_channels=num_inputs,
            out_channels=num_outputs,
            features=config.channels,
            deep_supervision=config.deep_supervision,
            dropout=config.dropout,
        )

    def forward(self, image: Tensor) -> Tensor | list[Tensor]:
        """Return logits (batch, output, z, y, x) for images (batch, channel, z, y, x).

        In training with deep supervision, it returns a list of such logits, the final ones first.
        """
        logits_final_first = super().forward(image)[::-1]
        if self.training and self.deep_supervision:
            return logits_final_first
        return logits_final_first[0]


def create(config: UNetPlusPlusConfig, num_inputs: int, num_outputs: int) -> UNetPlusPlus:
    """Return the network."""
    return UNetPlusPlus(config, num_inputs, num_outputs)
