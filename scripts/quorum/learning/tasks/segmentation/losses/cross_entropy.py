"""The cross-entropy."""

from typing import TYPE_CHECKING

from pydantic import Field, NonNegativeFloat

from quorum.config.losses import LOSSES, Loss
from quorum.learning.tasks.segmentation.losses._reduction import mean_over_voxels

if TYPE_CHECKING:
    from torch import Tensor

    from quorum.learning.tasks.segmentation.softmax import SoftmaxOutput

# Keeps a few voxels at a crop's edge from outweighing the rest.
_ADDED_VOXELS = 100
_MIN_LIKELIHOOD = 1e-20


@LOSSES.register
class CrossEntropyLoss(Loss):
    """The cross-entropy of the counted voxels: categorical after a softmax, and else binary."""

    source = "Ronneberger 2015, U-Net (arXiv 1505.04597)"
    is_capturable = True

    # ASSUME: after a softmax, small structures count more at first. Later, all voxels count alike,
    # so that the masks aren't enlarged (tuned on BTCV).
    balancing_exponent: NonNegativeFloat = 0.6
    """After a softmax, a voxel's first weight is its class's size to this negative power."""
    balanced_share: float = Field(default=0.7, gt=0, le=1)
    """The share of the training after which these weights are equal."""

    def __call__(self, logits: Tensor, target: Tensor, counted: Tensor) -> Tensor:
        """Return the mean over the counted voxels; all tensors are (batch, head, z, y, x)."""
        from torch.nn.functional import binary_cross_entropy_with_logits

        losses = binary_cross_entropy_with_logits(logits, target, reduction="none")
        return mean_over_voxels(losses, counted)

    def categorical(self, output: SoftmaxOutput) -> Tensor:
        """Return a mean in which small structures count more at first, or they never appear."""
        shares = output.labels.shares
        sizes_vox = output.sum_by_class(shares).sum(0)
        log_likelihoods = (output.likelihoods + _MIN_LIKELIHOOD).log()
        losses = -output.sum_by_class(shares * log_likelihoods).sum(0)
        share_left = (1 - output.progress / self.balanced_share).clamp(min=0)
        exponent = self.balancing_exponent * share_left
        weights = (sizes_vox * output.voxels_per_label + _ADDED_VOXELS).pow(-exponent)
        return losses.dot(weights) / sizes_vox.dot(weights).clamp(min=1e-6)
