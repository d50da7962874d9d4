"""A user's own network."""

import contextlib
from collections.abc import Sequence
from typing import TYPE_CHECKING

from quorum.config.network import NETWORKS, Dimensions, NetworkConfig
from quorum.config.user_class import UserClass
from quorum.core.errors import InputError

if TYPE_CHECKING:
    from torch import Tensor, nn

# ASSUME: a user's network halves the image at most four times, as most U-Nets do (choice).
_PLANNED_STRIDE = 16


@NETWORKS.register
class CustomNetworkConfig(UserClass, NetworkConfig):
    """Your own `nn.Module` that segments. The key `class_path` selects it, without a `name`.

    It gets `spatial_dims`, `in_channels` and `out_channels` if its constructor names them.
    """

    source = "see the documentation of the class"

    def make_module(self, num_inputs: int, num_outputs: int) -> "nn.Module":
        """Return an instance of the class."""
        network = self.instantiate(
            spatial_dims=self.dimensions, in_channels=num_inputs, out_channels=num_outputs
        )
        network.register_forward_hook(_select_levels)
        return network

    def display_name(self, dimensions: Dimensions | None = None) -> str:
        """Return what reports call the network, such as `3D BasicUNet`."""
        return f"{dimensions or self.dimensions}D {self.class_path.rpartition('.')[2]}"

    def total_stride(self) -> int:
        """Return what the sides of a planned crop are multiples of."""
        return _PLANNED_STRIDE

    def check_crop(self, crop_vox: Sequence[int]) -> None:
        """Accept any crop: only `try_batch` can tell whether the class takes it."""

    def try_batch(self, shape: Sequence[int], num_outputs: int, *, is_training: bool = True) -> str:
        """Check the logits of a batch (batch, channel, z, y, x), and return the device used.

        That is `meta`, which needs neither time nor memory, or `cpu` if the class needs values.

        Raises:
            InputError: With the shapes, if the class fails or returns anything else.
        """
        # Tensors that its module creates while it is imported must have values.
        self.load_class()
        with contextlib.suppress(InputError):
            self._try_on("meta", shape, num_outputs, is_training)
            return "meta"
        self._try_on("cpu", shape, num_outputs, is_training)
        return "cpu"

    def _try_on(
        self, device: str, shape: Sequence[int], num_outputs: int, is_training: bool
    ) -> None:
        import torch

        batch_size, num_inputs, *sides = shape
        if self.dimensions == 2 and sides[0] == 1:
            sides = sides[1:]
        given = (batch_size, num_inputs, *sides)
        wanted = (batch_size, num_outputs, *sides)
        expected = f"logits of the shape {wanted}, without a channel for the background"
        fix = "correct the class or its init_args, or set crop_vox and training_crop_vox"
        with torch.device(device):
            network = self.make_module(num_inputs, num_outputs).train(is_training)
        what = f"can't take a batch of the shape {given}"
        with self.explaining(what, expected, fix), torch.no_grad():
            output = network(torch.randn(given, device=device))
        levels = output if isinstance(output, list) else [output]
        for depth, logits in enumerate(levels):
            got = tuple(logits.shape) if torch.is_tensor(logits) else f"a {type(logits).__name__}"
            is_deeper_level = depth > 0 and len(got) == len(wanted) and got[:2] == wanted[:2]
            if got != wanted and not is_deeper_level:
                what = f"{self.class_path} returns {got} for a batch of the shape {given}"
                raise InputError(what, expected, fix)


def _select_levels(
    network: "nn.Module", inputs: object, output: "Tensor | Sequence[Tensor]"
) -> "Tensor | list[Tensor]":
    """Return the levels of deep supervision as a list in training, and else only the first."""
    if not isinstance(output, Sequence):
        return output
    return list(output) if network.training else output[0]
