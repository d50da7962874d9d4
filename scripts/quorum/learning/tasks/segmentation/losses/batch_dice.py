"""The soft Dice loss of a whole batch."""

from typing import TYPE_CHECKING

from quorum.config.losses import LOSSES
from quorum.learning.tasks.segmentation.losses.dice import DiceLoss

if TYPE_CHECKING:
    from torch import Tensor


@LOSSES.register
class BatchDiceLoss(DiceLoss):
    """The Dice loss of all crops together, which is steady even if some lack a structure."""

    source = "Isensee 2021, nnU-Net (10.1038/s41592-020-01008-z)"

    def __call__(self, logits: "Tensor", target: "Tensor", counted: "Tensor") -> "Tensor":
        """Return the mean over heads; all tensors are (batch, head, z, y, x)."""
        as_one_sample = (tensor.transpose(0, 1)[None] for tensor in (logits, target, counted))
        return super().__call__(*as_one_sample)
