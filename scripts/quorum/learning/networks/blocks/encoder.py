"""Base classes of networks that learn without labels (`networks.SelfSupervised`)."""

from abc import abstractmethod

from torch import Tensor, nn

from quorum.learning.networks.blocks.added_inputs import prepare_inputs
from quorum.learning.networks.blocks.convolution import Layers


class CoarsePixels(nn.Module):
    """Averages images, from -1 to 1, to `grid` pixels along each axis, from 0 to 1.

    Attributes:
        num_pixels: The number of values per image, of all channels together.
    """

    def __init__(self, dimensions: int, num_channels: int, grid: int) -> None:
        super().__init__()
        self.dimensions = dimensions
        self.num_pixels: int = num_channels * grid**dimensions
        self.pool = Layers(dimensions).AdaptiveAvgPool(grid)

    def forward(self, image: Tensor) -> Tensor:
        """Return (batch, num_pixels) for images (batch, channel, z, y, x); z is optional in 2D."""
        batch, channels = image.shape[:2]
        size = image.shape[-self.dimensions :]
        image = image.reshape(batch, channels, *size)
        return (self.pool(image).flatten(1) + 1) / 2


class Encoder(nn.Module):
    """A network that learns to reconstruct coarse pixels. A subclass adds `forward` and `loss`."""

    def __init__(self, dimensions: int, num_inputs: int, grid: int) -> None:
        super().__init__()
        self.dimensions = dimensions
        self.to_pixels = CoarsePixels(dimensions, num_inputs, grid)

    def coarse_pixels(self, inputs: Tensor) -> Tensor:
        """Return the downsampled images that the encoder reconstructs: (batch, n), from 0 to 1."""
        return self.to_pixels(inputs)

    def self_supervised_loss(self, inputs: Tensor, progress: float) -> Tensor:
        """Return the scalar loss of crops (batch, channel, z, y, x).

        `progress` is the share of the training that is done, from 0 to 1.
        """
        return self.loss(prepare_inputs(self, inputs, self.dimensions), progress)

    @abstractmethod
    def loss(self, image: Tensor, progress: float) -> Tensor:
        """Return the loss, a scalar, of images (batch, channel, z, y, x), without z in 2D."""
