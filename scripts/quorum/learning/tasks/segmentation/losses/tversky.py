"""The Tversky loss."""

from typing import TYPE_CHECKING

from pydantic import NonNegativeFloat

from quorum.config.losses import LOSSES, Loss
from quorum.learning.tasks.segmentation.losses._reduction import mean_over_heads

if TYPE_CHECKING:
    from torch import Tensor


@LOSSES.register
class TverskyLoss(Loss):
    """1 - Tversky index, averaged over samples and heads."""

    source = "Salehi 2017, Tversky loss function for image segmentation (arXiv 1706.05721)"
    is_capturable = True

    alpha: NonNegativeFloat = 0.3
    """The weight of false positives. The paper did best with these defaults."""
    beta: NonNegativeFloat = 0.7
    """The weight of false negatives."""

    def __call__(self, logits: Tensor, target: Tensor, counted: Tensor) -> Tensor:
        """Return the mean over samples and heads; all tensors are (batch, head, z, y, x)."""
        from monai.losses import tversky

        loss = tversky.TverskyLoss(
            sigmoid=True,
            alpha=self.alpha,
            beta=self.beta,
            reduction="none",
        )
        return mean_over_heads(loss(logits, target), counted)
