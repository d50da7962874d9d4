"""The layers of SegNet."""

from math import prod
from typing import override

from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import Layers, chain_blocks
from quorum_network_zoo.networks.segnet import SegNetConfig


class SegNet(nn.Module):
    """Only the pooling indices pass from the encoder's levels to the decoder's."""

    def __init__(self, config: SegNetConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        layers = Layers(config.dimensions)
        channels = config.channels
        self.down = nn.ModuleList(chain_blocks(layers.double_conv, [num_inputs, *channels]))
        # The encoder's widths backwards. The last stage keeps its width, channels[0].
        self.up = nn.ModuleList(chain_blocks(layers.double_conv, [*channels[::-1], channels[0]]))
        self.pool = layers.MaxPool(2, return_indices=True)
        self.score = layers.Conv(channels[0], num_outputs, 1)

    @override
    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, output, z, y, x) for images (batch, channel, z, y, x)."""
        features = image
        indices_per_level = []
        for stage in self.down:
            features, indices = self.pool(stage(features))
            indices_per_level.append(indices)
        for stage, indices in zip(self.up, reversed(indices_per_level), strict=True):
            features = stage(unpool(features, indices))
        return self.score(features)


def create(config: SegNetConfig, num_inputs: int, num_outputs: int) -> SegNet:
    """Return the network."""
    return SegNet(config, num_inputs, num_outputs)


def unpool(maxima: Tensor, indices: Tensor) -> Tensor:
    """Return maps of twice the size, with the maxima where they were before pooling, else 0.

    `maxima` and `indices` are a max pooling's results: (batch, channel, z, y, x), without z in 2D.

    Unlike `nn.MaxUnpool3d`, this is deterministic.
    """
    size = [2 * side for side in maxima.shape[2:]]
    empty = maxima.new_zeros(*maxima.shape[:2], prod(size))
    return empty.scatter(2, indices.flatten(2), maxima.flatten(2)).unflatten(2, size)
