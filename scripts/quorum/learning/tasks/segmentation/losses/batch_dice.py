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
    is_capturable = True

    def _from_sums(self, overlap: Tensor, total: Tensor, num_counted: Tensor) -> Tensor:
        as_one_sample = (sums.sum(0, keepdim=True) for sums in (overlap, total, num_counted))
        return super()._from_sums(*as_one_sample)
