"""A loss on whether a structure is in an image at all."""

import math
from typing import TYPE_CHECKING

from quorum.config.losses import LOSSES, Loss
from quorum.learning.tasks.segmentation.losses._reduction import mean_over_heads

if TYPE_CHECKING:
    from torch import Tensor


@LOSSES.register
class PresenceLoss(Loss):
    """The cross-entropy of the highest logit in a structure or, if it is absent, in the whole crop.

    An empty mask gives the Dice loss almost no gradient, and a small false positive hardly changes
    the mean cross-entropy. Here, it costs as much as missing a whole lesion.
    """

    source = "after the max pooling of Oquab 2015 (10.1109/CVPR.2015.7298668)"
    is_capturable = True

    def __call__(self, logits: Tensor, target: Tensor, counted: Tensor) -> Tensor:
        """Return the mean over samples and heads; all tensors are (batch, head, z, y, x)."""
        from torch.nn.functional import binary_cross_entropy_with_logits

        target = target.flatten(2)
        presence = target.amax(2, keepdim=True)
        # If the target is empty, no voxel is below its maximum, and so all are candidates.
        candidates = logits.flatten(2).masked_fill(target < presence, -math.inf)
        highest = candidates.amax(2, keepdim=True)
        losses = binary_cross_entropy_with_logits(highest, presence, reduction="none")
        return mean_over_heads(losses, counted)
