"""A detector that maps where nodules are centred."""

from typing import TYPE_CHECKING

from pydantic import PositiveInt
from typing_extensions import override

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.networks.blocks.settings import (
    Channels,
)

if TYPE_CHECKING:
    from torch import nn


@NETWORKS.register
class CentreMapConfig(NetworkConfig):
    """A small heat map of where nodules are centred, computed for a whole scan in one pass.

    The first stage is `compact_unet`. A second stage looks at the map's highest peaks again, each
    in a cube of its own at full resolution, and in wider ones at a half and a quarter of it, which
    show all of a mass. It sees the image and the map. Its output is another map: logits at these
    peaks, and -inf elsewhere. In prediction, it averages over half turns of each cube, so train it
    with flips along all three axes.
    """

    title = "centre-map detector"
    source = (
        "Zhou 2019, Objects as Points (arXiv 1904.07850); "
        "Setio 2016 (doi 10.1109/TMI.2016.2536809) for a second stage"
    )
    kind = "detector"
    supported_dimensions = (3,)

    channels: Channels = (16, 32, 48)
    """Channels of the first stage's levels: at half the resolution, at a quarter, and so on."""
    second_channels: tuple[PositiveInt, ...] = (16, 24, 32, 48, 64)
    """Channels of the second stage's layers, each of which sees a voxel further; `[]` for none."""

    @override
    def total_stride(self) -> int:
        return 2 ** len(self.channels)

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> "nn.Module":
        from quorum.networks.centre_map.model import CentreMap

        return CentreMap(self, num_inputs, num_outputs)
