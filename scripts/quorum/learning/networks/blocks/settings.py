"""Types and checks that the settings of several networks share."""

from collections.abc import Sequence
from math import prod
from typing import Annotated, Literal, TypeAlias

from pydantic import Field, PositiveInt

from quorum.config.network import Dimensions, NetworkConfig
from quorum.config.types import Shape
from quorum.core.errors import InputError

Channels: TypeAlias = Annotated[tuple[PositiveInt, ...], Field(min_length=1)]
UNetChannels: TypeAlias = Annotated[tuple[PositiveInt, ...], Field(min_length=2)]
Dropout: TypeAlias = Annotated[float, Field(ge=0, lt=1)]
Stride: TypeAlias = PositiveInt | Shape
"""One stride for all axes, or one per axis (z, y, x)."""
Activation: TypeAlias = Literal["sigmoid", "tanh", "relu", "leaky", "noisy"]

DINOV2_WEIGHTS = "facebook/dinov2-small@ed25f3a31f01632728cabb09d1542f84ab7b0056"
DINOV2_SHA256 = "ae1e99fcefd534ed978cdeb8326f08030c96e28b7a81ffcbc98a857c84d14be1"
DINOV2_PATCH_PX = 14
DINOV2_NUM_BLOCKS = 12


class Dinov2Config(NetworkConfig):
    """A network that begins with DINOv2's small transformer."""

    source = "Oquab 2024, DINOv2 (arXiv 2304.07193)"
    supported_dimensions = (2,)

    dimensions: Dimensions = 2
    """Number of spatial dimensions; only 2."""
    num_frozen_blocks: int = Field(default=0, ge=0, le=DINOV2_NUM_BLOCKS)
    """How many of its blocks keep their pretrained weights, counted from the first."""


def multiply_strides(strides: Sequence[Stride]) -> Shape:
    """Return the product of strides along each axis (z, y, x); a number is for all three."""
    per_axis = [(stride,) * 3 if isinstance(stride, int) else stride for stride in strides]
    z, y, x = (prod(stride[axis] for stride in per_axis) for axis in range(3))
    return z, y, x


def strides_in(dimensions: int, strides: Sequence[Stride]) -> list[int | tuple[int, ...]]:
    """Return strides as layers take them: in 2D, without the stride along z."""
    return [stride if isinstance(stride, int) else stride[-dimensions:] for stride in strides]


def check_strides(
    name: str, channels: Sequence[int], strides: Sequence[Stride], *, between_levels: bool
) -> None:
    """Check that there is a stride for each level, or one between each two levels.

    Raises:
        InputError: If there are more or fewer.
    """
    expected = len(channels) - 1 if between_levels else len(channels)
    if len(strides) != expected:
        raise InputError(
            f"the settings of the network don't match: {name} has {len(channels)} channels and "
            f"{len(strides)} strides",
            "one stride fewer than channels" if between_levels else "as many strides as channels",
            "add or remove entries in the lists network.channels or network.strides of your "
            "training settings",
        )


def check_same_length(name: str, **settings: Sequence[object]) -> None:
    """Check that settings with one value per level, passed as keywords, are equally long.

    Raises:
        InputError: If they aren't.
    """
    if len({len(values) for values in settings.values()}) > 1:
        lengths = " and ".join(f"{len(values)} {key}" for key, values in settings.items())
        keys = " or ".join(f"network.{key}" for key in settings)
        raise InputError(
            f"the lists that describe the layers of the network {name} differ in length: it has "
            f"{lengths}",
            "these lists to have the same length",
            f"add or remove entries in {keys} in your training settings",
        )
