"""The structure loss of F3Net, PraNet and TransFuse."""

from typing import TYPE_CHECKING

from quorum.config.losses import LOSSES, Loss
from quorum.learning.tasks.segmentation.losses._reduction import mean_over_heads

if TYPE_CHECKING:
    from torch import Tensor

# All three as in the authors' code.
_WINDOW_PX = 31
_BORDER_GAIN = 5
_SMOOTHING = 1


@LOSSES.register
class StructureLoss(Loss):
    """Cross-entropy plus 1 - IoU, in both of which the pixels near a mask's border count more.

    A pixel's weight is 1, plus 5 times the difference between its target and the mean target of
    the 31 x 31 pixels around it. In a volume, these are in the same slice.
    """

    source = "Wei 2020, F3Net (arXiv 1911.11445)"
    is_capturable = True

    def __call__(self, logits: Tensor, target: Tensor, counted: Tensor) -> Tensor:
        """Return the mean over samples and heads; all tensors are (batch, head, z, y, x)."""
        from torch.nn.functional import binary_cross_entropy_with_logits

        weights = counted * (1 + _BORDER_GAIN * (_local_mean(target) - target).abs())

        def weighted_sum(values: Tensor) -> Tensor:
            return (weights * values).flatten(2).sum(2)

        entropies = binary_cross_entropy_with_logits(logits, target, reduction="none")
        cross_entropy = weighted_sum(entropies) / weights.flatten(2).sum(2).clamp(min=1)
        probability = logits.sigmoid()
        intersection = weighted_sum(probability * target)
        union = weighted_sum(probability + target) - intersection
        iou = (intersection + _SMOOTHING) / (union + _SMOOTHING)
        return mean_over_heads(cross_entropy + 1 - iou, counted)


def _local_mean(target: Tensor) -> Tensor:
    """Return the mean in a window around each pixel. Beyond the image, the target counts as 0."""
    from torch.nn.functional import avg_pool2d

    radius = _WINDOW_PX // 2
    along_y = avg_pool2d(target.flatten(0, 1), (_WINDOW_PX, 1), stride=1, padding=(radius, 0))
    return avg_pool2d(along_y, (1, _WINDOW_PX), stride=1, padding=(0, radius)).view(target.shape)
