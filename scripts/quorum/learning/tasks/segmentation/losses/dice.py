"""The soft Dice loss."""

from typing import TYPE_CHECKING

from pydantic import PositiveFloat

from quorum.config.losses import LOSSES, Loss
from quorum.learning.tasks.segmentation.losses._reduction import mean_over_heads

if TYPE_CHECKING:
    from torch import Tensor

    from quorum.learning.tasks.segmentation.softmax import SoftmaxOutput

SMOOTHING = 1e-5  # MONAI's default


@LOSSES.register
class DiceLoss(Loss):
    """1 - Dice with a squared denominator, averaged over samples and heads.

    It equals MONAI's DiceLoss, whose import would take longer than many a short training.
    """

    source = "Milletari 2016, V-Net (arXiv 1606.04797), equation in section 3"
    is_capturable = True

    smoothing: PositiveFloat = SMOOTHING
    """What is added to the numerator and the denominator."""

    def __call__(self, logits: Tensor, target: Tensor, counted: Tensor) -> Tensor:
        """Return the mean over samples and heads; all tensors are (batch, head, z, y, x)."""
        # The voxels that don't count are already background in both tensors.
        probability = logits.sigmoid().flatten(2)
        target = target.flatten(2)
        overlap = (probability * target).sum(2)
        total = (probability**2).sum(2) + (target**2).sum(2)
        return self._from_sums(overlap, total, counted.flatten(2).sum(2))

    def categorical(self, output: SoftmaxOutput) -> Tensor:
        """Return the same loss after a softmax, without one-hot masks or the background."""
        shares = output.labels.shares
        overlap = output.sum_by_class(shares * output.likelihoods)
        total = output.squares + output.sum_by_class(shares**2)
        num_counted = shares.flatten(1).sum(1, keepdim=True) * output.is_labelled
        return self._from_sums(overlap[:, 1:], total[:, 1:], num_counted)

    def _from_sums(self, overlap: Tensor, total: Tensor, num_counted: Tensor) -> Tensor:
        """All arguments are (batch, head)."""
        dice = (2 * overlap + self.smoothing) / (total + self.smoothing)
        return mean_over_heads(1 - dice, num_counted[..., None])
