"""The settings that the encoders share."""

from typing import override

from pydantic import PositiveInt

from quorum.config.network import NetworkConfig
from quorum.learning.networks import FeatureSourceConfig
from quorum.learning.networks.blocks.settings import Channels, Dropout
from quorum.learning.networks.blocks.stack_layout import BlockKind
from quorum.learning.networks.blocks.stack_settings import StackConfig


class DeepStackConfig(StackConfig):
    """A stack with the defaults of the encoders."""

    channels: Channels = (16, 32, 32, 64, 64, 96, 96)
    """Channels of each block."""
    strides: tuple[PositiveInt, ...] = (2, 1, 2, 1, 2, 1, 1)
    """Stride of each block."""
    block: BlockKind = "plain"
    """The kind of block, as in `class_map`."""
    dropout: Dropout = 0.0
    """Probability of dropout."""


class ConvEncoderConfig(DeepStackConfig, FeatureSourceConfig):
    """A stack that learns without labels."""

    kind = "encoder"

    grid: PositiveInt = 8
    """Pixels along each axis of the coarse picture that shows what a code holds, or `auto`."""

    @override
    def shares_backbone_with(self, other: NetworkConfig) -> bool:
        return (
            isinstance(other, StackConfig)
            and other.dimensions == self.dimensions
            and other.channels == self.channels
            and other.strides == self.strides
            and other.block == self.block
        )
