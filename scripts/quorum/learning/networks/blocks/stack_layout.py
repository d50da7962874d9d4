"""The kind, widths and strides of the blocks in a stack."""

from typing import Literal, TypeAlias

from pydantic import PositiveInt

from quorum.config.network import NetworkConfig
from quorum.learning.networks.blocks.settings import Activation, Channels, Dropout

BlockKind: TypeAlias = Literal["residual", "attention", "inception", "octave", "plain"]


class StackLayout(NetworkConfig):
    """The settings of `StackConfig`."""

    channels: Channels = (16, 32, 64)
    """Channels of each block."""
    strides: tuple[PositiveInt, ...] = (2, 2, 1)
    """Stride of each block."""
    block: BlockKind = "residual"
    """The kind of block.

    One `plain` convolution; a `residual` unit; the same with channel `attention`; an `inception`
    block with several kernel sizes; or `octave` convolutions at two resolutions.

    Source: He 2016, arXiv 1512.03385; Hu 2018, arXiv 1709.01507; Szegedy 2015, arXiv 1409.4842;
    Chen 2019, arXiv 1904.05049.
    """
    activation: Activation = "relu"
    """The activation function."""
    dropout: Dropout = 0.1
    """Probability of dropout."""
