"""The settings of networks that begin with a stack of similar blocks, and can share weights."""

from math import prod
from typing import TYPE_CHECKING, override

from quorum.learning.networks.blocks.settings import check_strides
from quorum.learning.networks.blocks.stack_layout import StackLayout

if TYPE_CHECKING:
    from quorum.learning.networks.blocks.convolution import Backbone


class StackConfig(StackLayout):
    """A network that begins with a stack of blocks of one kind."""

    allows_one_voxel = True

    @override
    def total_stride(self) -> int:
        check_strides(self.name, self.channels, self.strides, between_levels=False)
        return prod(self.strides)

    def make_backbone(self, num_inputs: int) -> Backbone:
        """Return the stack of blocks."""
        from quorum.learning.networks.blocks.stack import stack_classifier

        return stack_classifier(self, num_inputs, num_outputs=1).features
