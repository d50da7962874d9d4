"""A small classifier with a built-in explanation."""

from typing import TYPE_CHECKING, override

from quorum.config.network import NETWORKS
from quorum.learning.networks.blocks.stack_settings import StackConfig

if TYPE_CHECKING:
    from torch import nn


@NETWORKS.register
class ClassMapConfig(StackConfig):
    """A small classifier whose logit is the mean of a class activation map."""

    title = "class-map CNN"
    source = "Zhou 2016, class activation maps (arXiv 1512.04150); He 2016 (arXiv 1512.03385)"
    kind = "classifier"

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> nn.Module:
        from quorum.learning.networks.blocks.stack import stack_classifier

        return stack_classifier(self, num_inputs, num_outputs)
