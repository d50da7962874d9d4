"""The layers and the loss of the recurrent encoder."""

from torch import Tensor, nn
from torch.nn import functional
from typing_extensions import override

from quorum.networks.blocks.encoder import CoarsePixels, ConvEncoder
from quorum.networks.blocks.tensors import spatial_mean
from quorum.networks.recurrent import RecurrentConfig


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
        """Return the memory's mean state: (batch, channels[-1])."""
        return self._states(self._slices(image)).mean(1)

    @override
    def levels(self, image: Tensor) -> list[Tensor]:
        all_slices = image.transpose(1, 2).flatten(0, 1)
        return [
            level.unflatten(0, (len(image), -1)).transpose(1, 2)
            for level in self.features.levels(all_slices)
        ]

    def pretext_task(self, image: Tensor) -> tuple[Tensor, Tensor]:
        """Return the codes, and the error of each next slice, as coarse pixels."""
        slices = self._slices(image)
        states = self._states(slices)
        expected = self.slice_to_pixels(slices[:, 1:].flatten(0, 1))
        predicted = self.next_slice(states[:, :-1].flatten(0, 1)).sigmoid()
        return states.mean(1), functional.mse_loss(predicted, expected)

    def _slices(self, image: Tensor) -> Tensor:
        """Return the slices that are read: (batch, slice, channel, y, x)."""
        return image[:, :, :: self.slice_step].transpose(1, 2)

    def _states(self, slices: Tensor) -> Tensor:
        """Return the memory's state after each slice: (batch, slice, channels[-1])."""
        features = spatial_mean(self.features(slices.flatten(0, 1)))
        states, _ = self.memory(features.unflatten(0, slices.shape[:2]))
        return states
