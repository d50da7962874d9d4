"""A dense autoencoder."""

from pydantic import Field, NonNegativeFloat, PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import Activation, Channels


@NETWORKS.register
class AutoencoderConfig(NetworkConfig):
    """A dense autoencoder: single, stacked (trained layer by layer, then together), or sparse."""

    source = "Hinton 2006 (10.1126/science.1127647); sparse: Ng 2011, CS294A lecture notes"
    kind = "encoder"

    grid: PositiveInt = 8
    """Pixels along each axis to which the image is averaged; `auto` keeps them all."""
    dense: Channels = (64,)
    """Units of each hidden layer. The last one is the code."""
    activation: Activation = "sigmoid"
    """The activation function of the hidden layers."""
    sparsity: NonNegativeFloat = 0.0
    """Weight of the penalty on units whose mean activation differs from `activity`."""
    activity: float = Field(default=0.05, gt=0, lt=1)
    """The mean activation that `sparsity` asks for."""
