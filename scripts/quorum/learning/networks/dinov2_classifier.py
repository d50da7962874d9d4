"""A linear head on DINOv2."""

from typing import TYPE_CHECKING, override

from quorum.config.network import NETWORKS
from quorum.learning.networks.blocks.settings import Dinov2Config

if TYPE_CHECKING:
    from torch import nn


@NETWORKS.register
class Dinov2ClassifierConfig(Dinov2Config):
    """DINOv2's small transformer with a class map, for 2D images.

    Start it from `facebook/dinov2-small`.
    """

    title = "DINOv2 classifier"
    is_pretrained_in_paper = True
    kind = "classifier"
    has_heat_maps = False

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> nn.Module:
        from quorum.learning.networks.blocks.dinov2 import NUM_FEATURES, Dinov2
        from quorum.learning.networks.blocks.heads import AveragingClassifier

        encoder = Dinov2(num_inputs, self.num_frozen_blocks)
        return AveragingClassifier(encoder, NUM_FEATURES, num_outputs, self.dimensions)
