"""The residual moment loss."""

from typing import TYPE_CHECKING

from quorum.config.losses import LOSSES, Loss
from quorum.learning.tasks.segmentation.losses._reduction import mean_over_voxels

if TYPE_CHECKING:
    from torch import Tensor


@LOSSES.register
class ResidualMomentLoss(Loss):
    """The squared difference between probability and target, weighted by coordinates.

    As in the paper's abstract, prediction and truth are weighted by coordinates, as in image
    moments, and the loss is the residual between the two weighted maps.

    The rest is our interpretation, because the paper's equations weren't available. Each axis has
    one map, weighted like a central moment of the second order: by the square of a coordinate that
    runs from -1 to 1 across the crop. A 2D image has two maps, and a volume three. The residual is
    squared per voxel, so nothing cancels. The loss is the mean over maps and counted voxels.

    Combine it with Dice or cross-entropy, because a residual at the centre costs nothing.
    """

    source = "Wang 2021, Residual moment loss (arXiv 2106.14178), abstract"
    is_capturable = True

    def __call__(self, logits: Tensor, target: Tensor, counted: Tensor) -> Tensor:
        """Return the mean over the counted voxels; all tensors are (batch, head, z, y, x)."""
        import torch

        size = logits.shape[2:]
        # ASSUME: the central moments of order 2 along each axis (our interpretation).
        axes = [torch.linspace(-1, 1, side, device=logits.device) for side in size]
        coordinates = torch.meshgrid(*axes, indexing="ij")
        moments = [
            along.square() for along, side in zip(coordinates, size, strict=True) if side > 1
        ]
        # A map with the weight w has the squared residual w^2 (probability - target)^2. So the mean
        # over the maps needs only the mean of their w^2.
        weights = sum(moment.square() for moment in moments) / max(len(moments), 1)
        squared_error = (logits.sigmoid() - target).square()
        return mean_over_voxels(squared_error * weights, counted)
