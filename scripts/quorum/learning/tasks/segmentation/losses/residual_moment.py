"""The residual moment loss."""

from typing import TYPE_CHECKING

from quorum.config.losses import LOSSES, Loss
from quorum.learning.tasks.segmentation.losses._reduction import mean_over_voxels

if TYPE_CHECKING:
    from torch import Tensor


@LOSSES.register
class ResidualMomentLoss(Loss):
    """The squared difference between probability and target, weighted by coordinates.

    As in the paper's abstract, prediction and truth are weighted by absolute coordinates, as in
    image moments, and the loss is the residual between the two weighted maps.

    The rest is our interpretation, because the paper's equations weren't available. There are four
    maps, weighted by z, y, x and their product. Coordinates run from 0 at the crop's first voxel to
    1 at its last. The residual is squared per voxel, so nothing cancels, and voxels far from the
    origin count more. The loss is the mean over the maps and the counted voxels.

    Combine it with Dice or cross-entropy, because a residual at the origin costs nothing.
    """

    source = "Wang 2021, Residual moment loss (arXiv 2106.14178), abstract"

    def __call__(self, logits: "Tensor", target: "Tensor", counted: "Tensor") -> "Tensor":
        """Return the mean over the counted voxels; all tensors are (batch, head, z, y, x)."""
        import torch

        # ASSUME: moments of orders 100, 010, 001 and 111 (our interpretation).
        axes = [torch.linspace(0, 1, side, device=logits.device) for side in logits.shape[2:]]
        z, y, x = torch.meshgrid(*axes, indexing="ij")
        # A map with the weight w has the squared residual w^2 (probability - target)^2. So the mean
        # over the four maps needs only the mean of their w^2.
        weights = (z.square() + y.square() + x.square() + (z * y * x).square()) / 4
        squared_error = (logits.sigmoid() - target).square()
        return mean_over_voxels(squared_error * weights, counted)
