"""Dense layers only."""

from pydantic import PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import Activation, Dropout


@NETWORKS.register
class DenseConfig(NetworkConfig):
    """Softmax regression, or a multilayer perceptron.

    The hidden layers can start from those of `autoencoder` or `boltzmann`.
    """

    title = "dense network"
    source = (
        "Rumelhart 1986, Learning representations by back-propagating errors (10.1038/323533a0)"
    )
    kind = "classifier"
    allows_one_voxel = True

    grid: PositiveInt = 8
    """Pixels along each axis to which the image is averaged; `auto` keeps them all."""
    dense: tuple[PositiveInt, ...] = ()
    """Units of each hidden layer."""
    activation: Activation = "sigmoid"
    """The activation function of the hidden layers."""
    dropout: Dropout = 0.0
    """Probability of dropout after each hidden layer."""
