"""A classifier of what is measured in a mask."""

from pydantic import PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import Dropout


@NETWORKS.register
class MeasuredConfig(NetworkConfig):
    """A classifier of a mask's size and shape, and of the densities in and around it.

    A few hundred nodules are too few for convolutions to learn these. The mask is the last input.
    """

    title = "classifier of measurements"
    source = (
        "Hancock and Magnan 2016 (doi 10.1117/1.JMI.3.4.044504), suspicion from measured features"
    )
    kind = "classifier"
    supported_dimensions = (3,)

    width: PositiveInt = 64
    """Number of hidden units."""
    dropout: Dropout = 0.1
    """Probability of dropout of the hidden units."""
