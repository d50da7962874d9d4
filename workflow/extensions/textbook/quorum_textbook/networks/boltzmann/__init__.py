"""Boltzmann machines."""

from pydantic import PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import Channels


@NETWORKS.register
class BoltzmannConfig(NetworkConfig):
    """A Boltzmann machine of binary units: restricted (RBM), stacked (DBN) or deep (DBM).

    The layers are trained one by one, by contrastive divergence.
    """

    title = "Boltzmann machine"
    source = (
        "Hinton 2002 (10.1162/089976602760128018); Hinton 2006 (10.1162/neco.2006.18.7.1527); "
        "Salakhutdinov 2009, Deep Boltzmann machines (AISTATS)"
    )
    kind = "encoder"

    grid: PositiveInt = 8
    """Pixels along each axis to which the image is averaged; `auto` keeps them all."""
    dense: Channels = (100,)
    """Units of each hidden layer."""
    is_joint: bool = False
    """Whether all layers are then trained together, as one machine (DBM).

    The data's side comes from mean field, and the model's side from sampling.
    """
    num_sweeps: PositiveInt = 1
    """Sweeps of Gibbs sampling per step: the k of CD-k."""
