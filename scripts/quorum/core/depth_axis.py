"""Let 2D networks work on volumes of one slice.

Every batch in Quorum has the shape (batch, channel, z, y, x), with z = 1 for 2D images, whereas
PyTorch's 2D layers take (batch, channel, y, x).
"""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from torch import Tensor, nn

_DEPTH_AXIS = 2
_PLANAR_NDIM = 4


def drop_depth(maps: Tensor, dimensions: int) -> Tensor:
    """Return (batch, channel, 1, y, x) as (batch, channel, y, x) in 2D, and unchanged in 3D."""
    return maps.squeeze(_DEPTH_AXIS) if dimensions == 2 else maps


def add_depth(maps: Tensor) -> Tensor:
    """Return (batch, channel, y, x) as (batch, channel, 1, y, x), and other shapes unchanged."""
    return maps.unsqueeze(_DEPTH_AXIS) if maps.ndim == _PLANAR_NDIM else maps


def accept_depth_axis(network: nn.Module) -> None:
    """Change a 2D network in place, so that it takes and returns (batch, channel, 1, y, x).

    Forward hooks remove the z axis from its inputs and add it to its output. A wrapping module
    would change the names of the weights.
    """
    network.register_forward_pre_hook(_drop_depth_of_inputs)
    network.register_forward_hook(_add_depth_to_output)


def _drop_depth_of_inputs(network: nn.Module, inputs: tuple[Tensor, ...]) -> tuple[Tensor, ...]:
    return tuple(drop_depth(maps, dimensions=2) for maps in inputs)


def _add_depth_to_output(
    network: nn.Module, inputs: tuple[Tensor, ...], output: Tensor | list[Tensor]
) -> Tensor | list[Tensor]:
    if isinstance(output, list):
        return [add_depth(maps) for maps in output]
    return add_depth(output)
