"""The focal loss."""

from typing import TYPE_CHECKING

from pydantic import NonNegativeFloat

from quorum.config.losses import LOSSES, Loss
from quorum.learning.tasks.segmentation.losses._reduction import mean_over_voxels

if TYPE_CHECKING:
    from torch import Tensor


@LOSSES.register
class FocalLoss(Loss):
    """The focal loss, averaged over the counted voxels."""

    source = "Lin 2017, Focal loss for dense object detection (arXiv 1708.02002)"
    is_capturable = True

    gamma: NonNegativeFloat = 2.0
    """The exponent that reduces the loss of easy voxels; 0 gives the cross-entropy."""

    def __call__(self, logits: Tensor, target: Tensor, counted: Tensor) -> Tensor:
        """Return the mean over the counted voxels; all tensors are (batch, head, z, y, x)."""
        from monai.losses import focal_loss

        losses = focal_loss.FocalLoss(gamma=self.gamma, reduction="none")(logits, target)
        return mean_over_voxels(losses, counted)
