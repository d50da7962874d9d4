"""The settings that LeNet, AlexNet and VGG share. Dry runs load them, so they need no torch."""

from pydantic import PositiveInt

from quorum.config.network import NetworkConfig
from quorum.learning.networks.blocks.settings import Activation, Dropout


class DenseHeadConfig(NetworkConfig):
    """A classifier that ends in dense layers."""

    kind = "classifier"

    grid: PositiveInt = 1
    """Positions along each axis to which the last features are averaged."""
    dense: tuple[PositiveInt, ...] = (512, 512)
    """Units of each hidden dense layer."""
    activation: Activation = "relu"
    """The activation function."""
    dropout: Dropout = 0.5
    """Probability of dropout after each hidden dense layer."""
