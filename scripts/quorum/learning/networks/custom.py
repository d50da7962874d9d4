"""A user's own network."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated, Literal

from pydantic import Field

from quorum.config.network import NETWORKS, Dimensions, NetworkConfig
from quorum.config.user_class import UserClass

if TYPE_CHECKING:
    from torch import nn

    from quorum.learning.networks.blocks.adapter import NetworkAdapter

# ASSUME: a user's network halves the image at most four times, as most U-Nets do (choice).
_PLANNED_STRIDE = 16


@NETWORKS.register
class CustomNetworkConfig(UserClass, NetworkConfig):
    """Your own `nn.Module` that segments. The key `class_path` selects it, without a `name`.

    It gets `spatial_dims`, `in_channels` and `out_channels` if its constructor names them. It
    returns a channel for each structure, and may put one for the background before them.
    """

    source = "see the documentation of the class"

    outputs: Literal["logits", "probabilities", "probabilities_in_eval"] | None = None
    """What it returns; if empty, logits, which is checked before the training.

    `probabilities_in_eval` is for a class that skips its last activation in training mode.
    """
    final_output: Annotated[str, Field(coerce_numbers_to_str=True)] | None = None
    """The index, from 0, or the key of the output that predicts, if several have the full size."""
    has_deep_supervision: bool = True
    """Whether the loss also gets its other segmentations, if it returns several."""

    def make_module(self, num_inputs: int, num_outputs: int) -> nn.Module:
        """Return an instance of the class, adapted to return Quorum's logits."""
        network = self.build_module(**self.offered_arguments(num_inputs, num_outputs))
        network.register_forward_hook(self.adapter(num_outputs))
        return network

    def offered_arguments(self, num_inputs: int, num_outputs: int) -> dict[str, int]:
        """Return the arguments that the class gets if it names them, and `init_args` doesn't."""
        return {
            "spatial_dims": self.dimensions,
            "in_channels": num_inputs,
            "out_channels": num_outputs,
        }

    def adapter(self, num_outputs: int) -> NetworkAdapter:
        """Return the forward hook that turns the class's outputs into Quorum's logits."""
        from quorum.learning.networks.blocks.adapter import NetworkAdapter

        return NetworkAdapter(
            num_outputs,
            self.final_output,
            self.has_deep_supervision,
            has_probabilities_in_training=self.outputs == "probabilities",
            has_probabilities_in_eval=self.returns_probabilities,
        )

    @property
    def returns_probabilities(self) -> bool:
        """Whether its predictions have passed through its own sigmoid or softmax."""
        return self.outputs in ("probabilities", "probabilities_in_eval")

    def display_name(self, dimensions: Dimensions | None = None) -> str:
        """Return what reports call the network, such as `3D BasicUNet`."""
        return f"{dimensions or self.dimensions}D {self.class_path.rpartition('.')[2]}"

    def total_stride(self) -> int:
        """Return what the sides of a planned crop are multiples of."""
        return _PLANNED_STRIDE

    def check_crop(self, crop_vox: Sequence[int]) -> None:
        """Accept any crop: only a `NetworkTrial` can tell whether the class takes it."""
