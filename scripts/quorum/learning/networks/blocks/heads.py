"""A classifier's head: global average pooling, with a class activation map."""

from torch import Tensor, nn

from quorum.core.depth_axis import add_depth
from quorum.learning.networks.blocks.added_inputs import prepare_inputs
from quorum.learning.networks.blocks.convolution import Layers
from quorum.learning.networks.blocks.tensors import resize_to, spatial_mean


class AveragingClassifier[FeaturesT: nn.Module](nn.Module):
    """Features, a linear layer at each position, and global average pooling.

    The linear layer comes before the pooling, so that its map explains the logit (Zhou 2016, arXiv
    1512.04150).

    Args:
        features: The layers before the head.
        width: The number of channels that they return.
        num_outputs: The number of logits.
        dimensions: 2 or 3.
    """

    def __init__(self, features: FeaturesT, width: int, num_outputs: int, dimensions: int) -> None:
        super().__init__()
        self.dimensions = dimensions
        self.features = features
        self.head = Layers(dimensions).Conv(width, num_outputs, 1)

    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, num_outputs) for images (batch, channel, z, y, x)."""
        return spatial_mean(self.head(self.features(image)))

    def class_map(self, inputs: Tensor) -> Tensor:
        """Return the maps whose means are the logits: (batch, num_outputs, z, y, x)."""
        image = prepare_inputs(self, inputs, self.dimensions)
        coarse_maps = self.head(self.features(image))
        return add_depth(resize_to(coarse_maps, image.shape[2:]))
