"""The layers and the loss of the recurrent encoder."""

from typing import override

from torch import Tensor, nn
from torch.nn import functional

from quorum.learning.networks.blocks.encoder import CoarsePixels
from quorum.learning.networks.blocks.tensors import spatial_mean
from quorum_self_supervised.encoder import ConvEncoder
from quorum_self_supervised.networks.recurrent import RecurrentConfig


class RecurrentEncoder(ConvEncoder):
    """2D convolutions describe each slice, and a gated recurrent unit (GRU) remembers them."""

    def __init__(self, config: RecurrentConfig, num_inputs: int) -> None:
        super().__init__(config, num_inputs)
        width = config.channels[-1]
        self.slice_step = config.slice_step
        self.features = config.model_copy(update={"dimensions": 2}).make_backbone(num_inputs)
        self.slice_to_pixels = CoarsePixels(2, num_inputs, config.grid)
        self.memory = nn.GRU(width, width, batch_first=True)
        self.next_slice = nn.Linear(width, self.slice_to_pixels.num_pixels)

    def encode(self, image: Tensor) -> Tensor:
        """Return the GRU's mean state (batch, feature) for images (batch, channel, z, y, x)."""
        return self._states(self._slices(image)).mean(1)

    @override
    def levels(self, image: Tensor) -> list[Tensor]:
        """Return the features (batch, channel, z, y, x) at each resolution; z keeps its length."""
        all_slices = image.transpose(1, 2).flatten(0, 1)  # (batch * z, channel, y, x)
        return [
            level.unflatten(0, (len(image), -1)).transpose(1, 2)
            for level in self.features.levels(all_slices)
        ]

    def pretext_task(self, image: Tensor) -> tuple[Tensor, Tensor]:
        """Return the codes (batch, feature), and the error of predicting each next slice.

        The images are (batch, channel, z, y, x). The error is the mean square over coarse pixels.
        """
        slices = self._slices(image)
        states = self._states(slices)
        expected = self.slice_to_pixels(slices[:, 1:].flatten(0, 1))
        predicted = self.next_slice(states[:, :-1].flatten(0, 1)).sigmoid()
        return states.mean(1), functional.mse_loss(predicted, expected)

    def _slices(self, image: Tensor) -> Tensor:
        """Return every `slice_step`-th slice of volumes, as (batch, slice, channel, y, x)."""
        return image[:, :, :: self.slice_step].transpose(1, 2)

    def _states(self, slices: Tensor) -> Tensor:
        """Return the GRU's state (batch, slice, feature) after each of the `_slices`."""
        features = spatial_mean(self.features(slices.flatten(0, 1)))
        states, _ = self.memory(features.unflatten(0, slices.shape[:2]))
        return states


def create(config: RecurrentConfig, num_inputs: int, num_outputs: int) -> RecurrentEncoder:
    """Return the network."""
    return RecurrentEncoder(config, num_inputs)
