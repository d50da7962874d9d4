"""The network that version 3.0 called `xprotonet`."""

from pydantic import PositiveInt

from quorum.config.network import NETWORKS
from quorum.learning.networks.blocks.stack_settings import StackConfig


@NETWORKS.register
class FormerXProtoNetConfig(StackConfig):
    """Classification by similarity to parts of training images.

    Each prototype has a map of where it occurs in an image. The features there are summed and
    compared with the prototype. The logit is a weighted sum of these similarities, without a bias.
    """

    title = "XProtoNet"
    source = "Kim 2021, XProtoNet: diagnosis with global and local explanations (arXiv 2103.10663)"
    reduction = "Its encoder is a few blocks instead of a ResNet-50."
    kind = "classifier"

    num_prototypes: PositiveInt = 5
    """Number of prototypes for each of the two classes."""
    width: PositiveInt = 64
    """Number of features of a prototype."""
