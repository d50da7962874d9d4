"""The layers of XProtoNet."""

from typing import NamedTuple

import torch
from torch import Tensor, nn
from torch.nn import functional

from quorum.core.depth_axis import add_depth
from quorum.learning.networks.blocks.added_inputs import prepare_inputs
from quorum.learning.networks.blocks.convolution import Layers
from quorum.learning.networks.blocks.stack import stack_classifier
from quorum.migrations.networks.xprotonet_3_0 import FormerXProtoNetConfig


class FormerEvidence(NamedTuple):
    """What the network finds of each prototype.

    Attributes:
        maps: Where it occurs, from 0 to 1: (batch, prototype, z, y, x), at the features' size.
        features: The sum of the features there: (batch, prototype, width).
        similarities: Their cosine similarity to the prototype: (batch, prototype).
    """

    maps: Tensor
    features: Tensor
    similarities: Tensor


class FormerXProtoNet(nn.Module):
    """A stack of blocks, and prototypes: the first half count against the class, the rest for it.

    Attributes:
        prototypes: Their features: (prototype, width).
        last: The linear layer from similarities to logits.
    """

    def __init__(self, config: FormerXProtoNetConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        layers = Layers(config.dimensions)
        num_prototypes = 2 * config.num_prototypes  # the setting counts those of one class
        num_features = config.channels[-1]
        width = config.width
        self.dimensions = config.dimensions
        self.features = stack_classifier(config, num_inputs, num_outputs).features
        # At each place, `describe` gives what is compared with the prototypes, and `locate` how
        # much that place counts for each prototype.
        self.describe = nn.Sequential(
            layers.Conv(num_features, width, 1),
            nn.ReLU(),
            layers.Conv(width, width, 1),
        )
        self.locate = nn.Sequential(
            layers.Conv(num_features, width, 1),
            nn.ReLU(),
            layers.Conv(width, num_prototypes, 1),
            nn.Sigmoid(),
        )
        self.prototypes = nn.Parameter(torch.randn(num_prototypes, width))
        self.last = nn.Linear(num_prototypes, num_outputs, bias=False)
        # The weights start at -1 for the first half of the prototypes, and at 1 for the second.
        signs = torch.tensor([-1.0, 1.0]).repeat_interleave(config.num_prototypes)
        self.last.weight = nn.Parameter(signs.repeat(num_outputs, 1))

    def forward(self, image: Tensor) -> Tensor:
        """Return the logits: (batch, num_outputs)."""
        return self.last(self._compare(image).similarities)

    def evidence(self, inputs: Tensor) -> FormerEvidence:
        """Return the `FormerEvidence` of each prototype in inputs (batch, channel, z, y, x)."""
        return self._compare(prepare_inputs(self, inputs, self.dimensions))

    def intrinsic_map(self, inputs: Tensor) -> Tensor:
        """Return where the prototypes that raise the logit occur: (batch, 1, z, y, x).

        Each one's map is weighted by what it adds to the logit.
        """
        evidence = self.evidence(inputs)
        contributions = (self.last.weight[0] * evidence.similarities).clamp(min=0)
        return (evidence.maps * contributions[:, :, None, None, None]).sum(1, keepdim=True)

    def _compare(self, image: Tensor) -> FormerEvidence:
        """Return the evidence of each prototype in images that `prepare_inputs` has prepared.

        The image's features are summed with the prototype's occurrence map as weights, and that sum
        is compared with the prototype by cosine similarity.
        """
        features = self.features(image)
        maps = self.locate(features)
        described = self.describe(features)
        # b: batch, p: prototype, n: position, w: width.
        pooled = torch.einsum("bpn,bwn->bpw", maps.flatten(2), described.flatten(2))
        similarities = functional.cosine_similarity(pooled, self.prototypes[None], dim=2)
        return FormerEvidence(add_depth(maps), pooled, similarities)


def create(config: FormerXProtoNetConfig, num_inputs: int, num_outputs: int) -> FormerXProtoNet:
    """Return the network."""
    return FormerXProtoNet(config, num_inputs, num_outputs)
