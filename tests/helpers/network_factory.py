"""Networks with their default sizes, for tests that try all of them."""

from math import ceil, prod

import torch

from quorum.config.network import NETWORKS
from quorum.networks import count_inputs


def names_of_kind(kind):
    """Return the names of all networks of a kind, such as "segmenter"."""
    return [name for name, config in NETWORKS.all().items() if config.kind == kind]


def build(name, num_inputs=1, num_outputs=1, **settings):
    """Return a network whose settings are the defaults, but for those given."""
    return NETWORKS.parse({"name": name, **settings}).build(num_inputs, num_outputs)


def network_for_crop(name, crop_vox, *, num_channels=1, num_outputs=1):
    """Return a seeded network that takes a crop, and its number of input channels."""
    config = NETWORKS.parse({"name": name}).for_crop(crop_vox)
    if hasattr(config, "image_vox"):
        config = config.replace(image_vox=crop_vox)
    config.check_crop(crop_vox)
    num_inputs = count_inputs(config.required_inputs or "image", num_channels)
    torch.manual_seed(0)
    return config.build(num_inputs, num_outputs), num_inputs


def small_crop(name):
    """Return the smallest crop for training: (16, 32, 32), or two voxels on the deepest level."""
    divisors = NETWORKS.parse({"name": name}).crop_divisors()
    sides = [
        ceil(side / divisor) * divisor for side, divisor in zip((16, 32, 32), divisors, strict=True)
    ]
    if prod(sides) == prod(divisors):
        sides[2] *= 2
    return tuple(sides)
