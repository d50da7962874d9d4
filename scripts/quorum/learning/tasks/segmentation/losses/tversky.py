"""The Tversky loss."""

from typing import TYPE_CHECKING

from quorum.config.losses import LOSSES, Loss
from quorum.learning.tasks.segmentation.losses._reduction import mean_over_heads

if TYPE_CHECKING:
    from torch import Tensor

# The weights with which the paper did best.
_FALSE_POSITIVE_WEIGHT = 0.3
_FALSE_NEGATIVE_WEIGHT = 0.7


@LOSSES.register
class TverskyLoss(Loss):
    """1 - Tversky index, averaged over samples and heads."""

    source = "Salehi 2017, Tversky loss function for image segmentation (arXiv 1706.05721)"

    def __call__(self, logits: "Tensor", target: "Tensor", counted: "Tensor") -> "Tensor":
        """Return the mean over samples and heads; all tensors are (batch, head, z, y, x)."""
        from monai.losses import tversky

        loss = tversky.TverskyLoss(
            sigmoid=True,
            alpha=_FALSE_POSITIVE_WEIGHT,
            beta=_FALSE_NEGATIVE_WEIGHT,
            reduction="none",
        )
        return mean_over_heads(loss(logits, target), counted)
