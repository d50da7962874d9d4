"""Networks with their default sizes, for tests that try all of them."""

from math import ceil

import torch

from quorum.config.network import NETWORKS, NetworkKind
from quorum.learning.networks import count_inputs

BUNDLED_NETWORKS = [name for name in NETWORKS.all() if name != "custom"]


def names_of_kind(kind: NetworkKind) -> list[str]:
    """Return the names of all networks of a kind, such as "segmenter"."""
    return [name for name in BUNDLED_NETWORKS if NETWORKS.get(name).kind == kind]


def build(name: str, num_inputs: int = 1, num_outputs: int = 1, **settings) -> torch.nn.Module:
    """Return a network whose settings are the defaults, but for those given."""
    return NETWORKS.parse({"name": name, **settings}).build(num_inputs, num_outputs)


def network_for_crop(
    name: str, crop_vox: tuple[int, int, int], *, num_channels: int = 1, num_outputs: int = 1
) -> tuple[torch.nn.Module, int]:
    """Return a seeded network for crops of a size (z, y, x), and its number of input channels.

    That can exceed the image's `num_channels`: some networks also take the crop's position.
    """
    config = NETWORKS.parse({"name": name}).for_crop(crop_vox)
    config.check_crop(crop_vox)
    num_inputs = count_inputs(config.required_inputs or "image", num_channels)
    torch.manual_seed(0)
    return config.build(num_inputs, num_outputs), num_inputs


def small_crop(name: str) -> tuple[int, ...]:
    """Return the smallest crop (z, y, x) from (16, 32, 32) up that a network can train on.

    A network that only has two dimensions gets one slice.
    """
    config = NETWORKS.parse({"name": name})
    divisors = config.crop_divisors()
    # RED-CNN doesn't pad its convolutions.
    num_slices = 24 if name == "red_cnn" else 16
    smallest_vox = (num_slices if config.dimensions == 3 else 1, 32, 32)
    z, y, x = (
        ceil(side / divisor) * divisor for side, divisor in zip(smallest_vox, divisors, strict=True)
    )
    # Normalisation needs more than one voxel on the deepest level.
    shrinks_to_one_voxel = (z, y, x) == divisors
    return (z, y, 2 * x) if shrinks_to_one_voxel else (z, y, x)


def first_output(network: torch.nn.Module, image: torch.Tensor) -> torch.Tensor:
    """Return a network's output, or the first one if it has several."""
    output = network(image)
    return output if isinstance(output, torch.Tensor) else output[0]


def without_gradient(network: torch.nn.Module) -> list[str]:
    """Return the names of the parameters whose gradient is missing, or zero unless they are biases.

    A normalisation cancels the bias before it. That bias's gradient is rounding error, and whether
    it is exactly zero depends on the input and the processor.
    """
    return [
        name
        for name, parameter in network.named_parameters()
        if parameter.grad is None or not (parameter.grad.any() or name.endswith(".bias"))
    ]
