"""The layers of `dense`."""

from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import chain_blocks, make_activation
from quorum.learning.networks.blocks.encoder import CoarsePixels
from quorum_textbook.networks.dense import DenseConfig


class DenseClassifier(nn.Module):
    """All hidden layers have the same activation and dropout."""

    def __init__(self, config: DenseConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        self.to_pixels = CoarsePixels(config.dimensions, num_inputs, config.grid)
        sizes = [self.to_pixels.num_pixels, *config.dense]
        self.down = nn.ModuleList(chain_blocks(nn.Linear, sizes))
        self.activation = make_activation(config.activation)
        self.dropout = nn.Dropout(config.dropout)
        self.last = nn.Linear(sizes[-1], num_outputs)

    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, num_outputs) for images (batch, channel, z, y, x)."""
        values = self.to_pixels(image)
        for layer in self.down:
            values = self.dropout(self.activation(layer(values)))
        return self.last(values)


def create(config: DenseConfig, num_inputs: int, num_outputs: int) -> DenseClassifier:
    """Return the network."""
    return DenseClassifier(config, num_inputs, num_outputs)
