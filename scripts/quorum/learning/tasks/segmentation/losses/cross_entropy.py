"""The binary cross-entropy."""

from typing import TYPE_CHECKING

from quorum.config.losses import LOSSES, Loss
from quorum.learning.tasks.segmentation.losses._reduction import mean_over_voxels

if TYPE_CHECKING:
    from torch import Tensor


@LOSSES.register
class CrossEntropyLoss(Loss):
    """The binary cross-entropy, averaged over the counted voxels."""

    source = "Ronneberger 2015, U-Net (arXiv 1505.04597)"

    def __call__(self, logits: "Tensor", target: "Tensor", counted: "Tensor") -> "Tensor":
        """Return the mean over the counted voxels; all tensors are (batch, head, z, y, x)."""
        from torch.nn.functional import binary_cross_entropy_with_logits

        losses = binary_cross_entropy_with_logits(logits, target, reduction="none")
        return mean_over_voxels(losses, counted)
