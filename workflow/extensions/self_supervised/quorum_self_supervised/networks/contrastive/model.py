"""The projection head, the loss and the random views of contrastive learning."""

import torch
from torch import Tensor, nn
from torch.nn import functional

from quorum.learning.networks.blocks.tensors import spread_like
from quorum.learning.networks.blocks.warping import affine_sources, voxel_coordinates, warp
from quorum_self_supervised.encoder import ConvEncoder
from quorum_self_supervised.networks.contrastive import ContrastiveConfig

# ASSUME: views differ by up to this much (choice). The shift is a share of half the image's width.
_MAX_SCALING = 0.15
_MAX_SHIFT = 0.15
_MAX_CONTRAST_CHANGE = 0.3
_NOISE_SD = 0.05


class ContrastiveEncoder(ConvEncoder):
    """An encoder with SimCLR's projection head: two dense layers before codes are compared."""

    def __init__(self, config: ContrastiveConfig, num_inputs: int) -> None:
        super().__init__(config, num_inputs)
        code_width = config.channels[-1]
        self.temperature = config.temperature
        self.project = nn.Sequential(
            nn.Linear(code_width, code_width), nn.ReLU(), nn.Linear(code_width, config.width)
        )

    def pretext_task(self, image: Tensor) -> tuple[Tensor, Tensor]:
        """Return one view's codes (batch, feature), and the loss of matching two views.

        Each image (batch, channel, z, y, x) gets two random views. The loss is the cross-entropy of
        finding a view's partner among all other views of the batch.
        """
        first_codes = self.encode(random_view(image))
        second_codes = self.encode(random_view(image))
        codes = torch.cat([first_codes, second_codes])
        directions = functional.normalize(self.project(codes), dim=1)
        logits = directions @ directions.T / self.temperature

        is_itself = torch.eye(len(codes), dtype=torch.bool, device=codes.device)
        # Rows i and i + batch are the two views of image i.
        partners = torch.arange(len(codes), device=codes.device).roll(len(image))
        loss = functional.cross_entropy(logits.masked_fill(is_itself, -torch.inf), partners)
        return first_codes, loss


def create(config: ContrastiveConfig, num_inputs: int, num_outputs: int) -> ContrastiveEncoder:
    """Return the network."""
    return ContrastiveEncoder(config, num_inputs)


def random_view(image: Tensor) -> Tensor:
    """Return a randomly augmented copy of images (batch, channel, z, y, x), without z in 2D.

    Each image has its axes permuted and flipped, is scaled and shifted, and gets another contrast
    and noise.
    """
    batch = len(image)
    dimensions = image.ndim - 2
    device = image.device

    def uniform(limit: float, *shape: int) -> Tensor:
        """Return numbers from -limit to limit: (batch, *shape)."""
        return limit * (2 * torch.rand(batch, *shape, device=device) - 1)

    # Sorting random numbers gives each image a random permutation.
    axis_order = torch.rand(batch, dimensions, device=device).argsort(1)
    signs = torch.randint(0, 2, (batch, dimensions, 1), device=device) * 2.0 - 1
    scale = 1 + uniform(_MAX_SCALING, 1, 1)
    # The identity matrix with its rows in that order permutes the axes; a sign of -1 flips one.
    linear = torch.eye(dimensions, device=device)[axis_order] * signs * scale
    # `linear` and the shift are in units of half the image's sides.
    shape = image.shape[2:]
    half_sides = torch.tensor(shape, device=device) / 2
    matrices = linear * half_sides[:, None] / half_sides
    centers_vox = (1 + uniform(_MAX_SHIFT, dimensions)) * half_sides - 0.5
    view = warp(image, affine_sources(voxel_coordinates(shape, device), matrices, centers_vox))

    gain = 1 + uniform(_MAX_CONTRAST_CHANGE, 1)
    return view * spread_like(gain, view) + _NOISE_SD * torch.randn_like(view)
