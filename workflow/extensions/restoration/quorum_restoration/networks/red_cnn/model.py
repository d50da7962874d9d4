"""The layers of RED-CNN."""

from itertools import pairwise
from typing import override

from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import Layers
from quorum_restoration.networks.red_cnn import RedCnnConfig

_DEPTH = 5
_KERNEL_SIZE = 5


class RedCnn(nn.Module):
    """Returns a correction. The task adds the image to it, which is the paper's outer shortcut."""

    def __init__(self, config: RedCnnConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        layers = Layers(config.dimensions)
        hidden = [config.num_channels] * _DEPTH
        self.encoder = nn.ModuleList(
            layers.Conv(*sizes, _KERNEL_SIZE) for sizes in pairwise([num_inputs, *hidden])
        )
        self.decoder = nn.ModuleList(
            layers.ConvTranspose(*sizes, _KERNEL_SIZE) for sizes in pairwise([*hidden, num_outputs])
        )

    @override
    def forward(self, maps: Tensor) -> Tensor:
        """Return (batch, output, ...) for (batch, input, ...), whose sides are at least 21."""
        shortcuts = []
        for depth, convolution in enumerate(self.encoder, start=1):
            maps = convolution(maps).relu()
            if depth % 2 == 0:
                shortcuts.append(maps)
        *hidden, last = self.decoder
        for depth, convolution in enumerate(hidden):
            maps = convolution(maps)
            if depth % 2 == 0:
                maps = maps + shortcuts.pop()
            maps = maps.relu()
        correction: Tensor = last(maps)
        return correction


def create(config: RedCnnConfig, num_inputs: int, num_outputs: int) -> nn.Module:
    """Return the network."""
    return RedCnn(config, num_inputs, num_outputs)
