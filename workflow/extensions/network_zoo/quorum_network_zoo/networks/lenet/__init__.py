"""LeNet-5."""

from pydantic import PositiveInt

from quorum.config.network import NETWORKS
from quorum.learning.networks.blocks.settings import Activation, Channels, Dropout
from quorum_network_zoo.settings import DenseHeadConfig


@NETWORKS.register
class LeNetConfig(DenseHeadConfig):
    """Two convolutions with pooling, then dense layers. At 28 x 28 it has the paper's sizes."""

    title = "LeNet-5"
    source = (
        "LeCun 1998, Gradient-based learning applied to document recognition (10.1109/5.726791)"
    )

    channels: Channels = (6, 16)
    """Channels of each convolution."""
    grid: PositiveInt = 5
    """Positions along each axis to which the last features are averaged."""
    dense: tuple[PositiveInt, ...] = (120, 84)
    """Units of each hidden dense layer."""
    activation: Activation = "tanh"
    """The activation function."""
    dropout: Dropout = 0.0
    """Probability of dropout after each hidden dense layer."""
